#include "broker/shard/node/parts.h"

#include <variant>

namespace skein::shard {
namespace {

template <class M, class Kind>
concept TakesMail = requires(M module, Kind mail) {
  module.OnMail(ShardAddress(), std::move(mail));
};

template <class M, class Kind>
void OfferMail(M& module, ShardAddress from, Kind& mail) {
  if constexpr (TakesMail<M&, Kind>) module.OnMail(from, std::move(mail));
}

}  // namespace

Parts::Parts(const ShardOptions& options, const Ports& ports, TimeMs now)
    : state_(options, ports, now) {
  WithModules([this](auto&... modules) { modules_ = {&modules...}; });
}

void Parts::Deliver(ShardAddress from, Mail&& mail) {
  if (!state_.cluster.IsUp(from)) return;  // the mail came over a link that has ended
  const auto deliver = [&]<class Kind>(Kind& kind) {
    WithModules([&](auto&... modules) {
      static_assert((TakesMail<decltype(modules), Kind> || ...), "no module takes this mail");
      (OfferMail(modules, from, kind), ...);
    });
  };
  std::visit(deliver, mail);
}

}  // namespace skein::shard

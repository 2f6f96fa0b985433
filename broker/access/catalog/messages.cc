#include "broker/access/catalog/messages.h"

#include <utility>

#include "skein/entries/v1/catalog_mail.pb.h"

namespace skein::catalog {
namespace {

namespace pb = entries::v1;

void ToProto(const Position& position, pb::Position* out) {
  out->set_revision(position.revision);
  out->set_tag(position.tag);
  out->set_epoch(position.epoch);
}

void ToProto(const Change& change, pb::Change* out) {
  out->set_kind(static_cast<uint32_t>(change.kind));
  out->set_key(change.key);
  if (change.value) out->set_value(*change.value);
  if (change.expect) out->set_expect(*change.expect);
}

void ToProto(const Proposal& proposal, pb::Proposal* out) {
  out->set_id(proposal.id);
  ToProto(proposal.change, out->mutable_change());
  out->mutable_supersedes()->Add(proposal.supersedes.begin(), proposal.supersedes.end());
}

void ToProto(const Step& step, pb::Step* out) {
  ToProto(step.to, out->mutable_to());
  for (const Write& write : step.writes) {
    pb::Write* const each = out->add_writes();
    each->set_kind(static_cast<uint32_t>(write.kind));
    each->set_key(write.key);
    if (write.value) each->set_value(*write.value);
    each->set_revision(write.revision);
    each->set_created(write.created);
  }
}

struct CatalogMailEncoder {
  pb::CatalogMail& mail;

  void operator()(const Report& report) const {
    pb::Report& out = *mail.mutable_report();
    ToProto(report.position, out.mutable_position());
    ToProto(report.saved, out.mutable_saved());
    out.set_leads(report.leads);
    out.set_current(report.current);
    out.set_lease_ms(static_cast<uint32_t>(report.lease_ms));
  }
  void operator()(const Fetch& fetch) const {
    ToProto(fetch.have, mail.mutable_fetch()->mutable_have());
    mail.mutable_fetch()->set_more(fetch.more);
  }
  void operator()(const Part& part) const {
    pb::Part& out = *mail.mutable_part();
    for (const Step& step : part.steps)
      ToProto(step, out.add_steps());
    out.set_snapshot(part.snapshot);
    out.set_more(part.more);
    out.set_vouched(part.vouched);
  }
  void operator()(const Request& request) const {
    pb::Request& out = *mail.mutable_request();
    out.set_id(request.id);
    for (const Change& change : request.batch.changes)
      ToProto(change, out.add_changes());
    if (request.batch.expect) out.set_expect(*request.batch.expect);
    out.set_revokes(request.batch.revokes);
  }
  void operator()(const Reply& reply) const {
    pb::Reply& out = *mail.mutable_reply();
    out.set_id(reply.id);
    out.set_result(static_cast<uint32_t>(reply.outcome.result));
    out.set_code(static_cast<uint32_t>(reply.outcome.status.code()));
    out.set_message(std::string(reply.outcome.status.message()));
    if (reply.outcome.change) out.set_change(*reply.outcome.change);
    ToProto(reply.position, out.mutable_position());
  }
  void operator()(const std::vector<Proposal>& proposals) const {
    pb::Proposals& out = *mail.mutable_proposals();
    for (const Proposal& proposal : proposals)
      ToProto(proposal, out.add_proposals());
  }
};

// Turns protobuf messages into values, and notes whether all of them made sense.
class CatalogMailDecoder {
 public:
  bool ok() const { return ok_; }

  static Position Of(const pb::Position& in) { return {in.revision(), in.tag(), in.epoch()}; }

  Proposal Of(const pb::Proposal& in) {
    return {in.id(), Of(in.change()), {in.supersedes().begin(), in.supersedes().end()}};
  }

  std::optional<Message> Of(const pb::CatalogMail& in) {
    switch (in.kind_case()) {
      case pb::CatalogMail::kReport:
        return Report{Of(in.report().position()), Of(in.report().saved()), in.report().leads(),
                      in.report().current(), in.report().lease_ms()};
      case pb::CatalogMail::kFetch:
        return Fetch{Of(in.fetch().have()), in.fetch().more()};
      case pb::CatalogMail::kPart:
        return Of(in.part());
      case pb::CatalogMail::kRequest:
        return Of(in.request());
      case pb::CatalogMail::kReply:
        return Of(in.reply());
      case pb::CatalogMail::kProposals:
        return All<Proposal>(in.proposals().proposals());
      case pb::CatalogMail::KIND_NOT_SET:
        break;
    }
    return std::nullopt;
  }

 private:
  template <class Value, class Repeated>
  std::vector<Value> All(const Repeated& in) {
    std::vector<Value> values;
    values.reserve(static_cast<size_t>(in.size()));
    for (const auto& each : in)
      values.push_back(Of(each));
    return values;
  }

  Kind KindOf(uint32_t number) {
    ok_ &= number <= UINT8_MAX && IsCatalogKind(static_cast<Kind>(number));
    return static_cast<Kind>(number);
  }

  Change Of(const pb::Change& in) {
    Change change{KindOf(in.kind()), in.key()};
    if (in.has_value()) change.value = in.value();
    if (in.has_expect()) change.expect = in.expect();
    return change;
  }

  Write Of(const pb::Write& in) {
    return {KindOf(in.kind()), in.key(), in.has_value() ? std::optional(in.value()) : std::nullopt,
            in.revision(), in.created()};
  }

  Step Of(const pb::Step& in) { return {Of(in.to()), All<Write>(in.writes())}; }

  Part Of(const pb::Part& in) {
    ok_ &= !in.snapshot() || in.steps_size() == 1;
    return {All<Step>(in.steps()), in.snapshot(), in.more(), in.vouched()};
  }

  Request Of(const pb::Request& in) {
    return {in.id(),
            {All<Change>(in.changes()), in.has_expect() ? std::optional(in.expect()) : std::nullopt,
             in.revokes()}};
  }

  Reply Of(const pb::Reply& in) {
    ok_ &= in.result() <= static_cast<uint32_t>(Outcome::Result::kUnknown) &&
           in.code() <= static_cast<uint32_t>(absl::StatusCode::kUnauthenticated);
    Outcome outcome{static_cast<Outcome::Result>(in.result()),
                    absl::Status(static_cast<absl::StatusCode>(in.code()), in.message()),
                    in.position().revision()};
    if (in.has_change()) outcome.change = in.change();
    return {in.id(), std::move(outcome), Of(in.position())};
  }

  bool ok_ = true;
};

}  // namespace

std::string EncodeMail(const Message& message) {
  pb::CatalogMail mail;
  std::visit(CatalogMailEncoder{mail}, message);
  return mail.SerializeAsString();
}

std::optional<Message> DecodeMail(std::string_view bytes) {
  pb::CatalogMail mail;
  if (!mail.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return std::nullopt;
  CatalogMailDecoder decoder;
  std::optional<Message> message = decoder.Of(mail);
  if (!decoder.ok()) return std::nullopt;
  return message;
}

std::string EncodePosition(const Position& position) {
  pb::Position out;
  ToProto(position, &out);
  return out.SerializeAsString();
}

std::optional<Position> DecodePosition(const std::string& bytes) {
  pb::Position in;
  if (!in.ParseFromString(bytes)) return std::nullopt;
  return CatalogMailDecoder::Of(in);
}

std::string EncodeProposal(const Proposal& proposal) {
  pb::Proposal out;
  ToProto(proposal, &out);
  return out.SerializeAsString();
}

std::optional<Proposal> DecodeProposal(const std::string& bytes) {
  pb::Proposal in;
  if (!in.ParseFromString(bytes)) return std::nullopt;
  CatalogMailDecoder decoder;
  Proposal proposal = decoder.Of(in);
  if (!decoder.ok()) return std::nullopt;
  return proposal;
}

}  // namespace skein::catalog

// Makes one visitor for std::visit out of a lambda for each alternative.
#pragma once

namespace skein {

template <class... Handlers>
struct Overloaded : Handlers... {
  using Handlers::operator()...;
};
template <class... Handlers>
Overloaded(Handlers...) -> Overloaded<Handlers...>;

}  // namespace skein

// Values under numbers that the table gives out in ascending order.
//
// Purpose: most values leave about in the order of their arrival, so the low bits of a number are
// its slot index, and values of similar age share cache lines. A number whose slot is still
// occupied is skipped. Thread: confined to its owner. Limits: at most three quarters of the slots
// are occupied; the owner bounds the number of values. Add() may move all values, which invalidates
// pointers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "broker/base/check.h"

namespace skein {

template <typename T>
class TicketTable {
 public:
  explicit TicketTable(uint64_t first) : next_(first), places_(kFewestPlaces) {}

  // A new value, and its number.
  std::pair<uint64_t, T*> Add() {
    if (size_ >= places_.size() / 4 * 3) Grow();
    while (PlaceOf(next_).value.has_value())
      ++next_;
    Place& place = PlaceOf(next_);
    place.number = next_++;
    ++size_;
    return {place.number, &place.value.emplace()};
  }

  // Null: the number has no value.
  T* Find(uint64_t number) {
    Place& place = PlaceOf(number);
    return place.number == number && place.value.has_value() ? &*place.value : nullptr;
  }
  bool Contains(uint64_t number) const {
    const Place& place = places_[number & (places_.size() - 1)];
    return place.number == number && place.value.has_value();
  }

  void Erase(uint64_t number) {
    SKEIN_CHECK(Contains(number));
    PlaceOf(number).value.reset();
    if (--size_ == 0 && places_.size() > kKeptPlaces) places_ = std::vector<Place>(kKeptPlaces);
  }

  // Calls visit(number, value) in no order; visit must not add or erase.
  template <typename F>
  void ForEach(F visit) {
    if (size_ == 0) return;
    for (Place& place : places_) {
      if (place.value.has_value()) visit(place.number, *place.value);
    }
  }
  template <typename F>
  void ForEach(F visit) const {
    if (size_ == 0) return;
    for (const Place& place : places_) {
      if (place.value.has_value()) visit(place.number, *place.value);
    }
  }

  size_t size() const { return size_; }
  size_t places() const { return places_.size(); }

  static constexpr size_t kKeptPlaces = 8'192;  // an empty table shrinks to this many slots

 private:
  static constexpr size_t kFewestPlaces = 16;

  struct Place {
    uint64_t number = 0;
    std::optional<T> value;
  };

  Place& PlaceOf(uint64_t number) { return places_[number & (places_.size() - 1)]; }

  // Doubling causes no collisions: numbers that differ in their low bits still differ with one more
  // bit.
  [[gnu::noinline]] void Grow() {
    std::vector<Place> old = std::exchange(places_, std::vector<Place>(places_.size() * 2));
    for (Place& place : old) {
      if (place.value.has_value()) PlaceOf(place.number) = std::move(place);
    }
  }

  uint64_t next_;
  std::vector<Place> places_;  // a power of two
  size_t size_ = 0;
};

}  // namespace skein

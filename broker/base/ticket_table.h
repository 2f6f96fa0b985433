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

// Number: an integer or an enum of 64 bits.
template <typename T, typename Number = uint64_t>
class TicketTable {
 public:
  explicit TicketTable(uint64_t first) : next_(first), slots_(kFewestSlots) {}

  // A new value, and its number.
  std::pair<Number, T*> Add() {
    if (size_ >= slots_.size() / 4 * 3) Grow();
    while (SlotOf(Number{next_}).value.has_value())
      ++next_;
    Slot& slot = SlotOf(Number{next_});
    slot.number = Number{next_++};
    ++size_;
    return {slot.number, &slot.value.emplace()};
  }

  // Null: the number has no value.
  T* Find(Number number) {
    Slot& slot = SlotOf(number);
    return slot.number == number && slot.value.has_value() ? &*slot.value : nullptr;
  }
  bool Contains(Number number) const {
    const Slot& slot = slots_[IndexOf(number)];
    return slot.number == number && slot.value.has_value();
  }

  void Erase(Number number) {
    SKEIN_CHECK(Contains(number));
    SlotOf(number).value.reset();
    if (--size_ == 0 && slots_.size() > kKeptSlots) slots_ = std::vector<Slot>(kKeptSlots);
  }

  // Calls visit(number, value) in no order; visit must not add or erase.
  template <typename F>
  void ForEach(F visit) {
    if (size_ == 0) return;
    for (Slot& slot : slots_) {
      if (slot.value.has_value()) visit(slot.number, *slot.value);
    }
  }
  template <typename F>
  void ForEach(F visit) const {
    if (size_ == 0) return;
    for (const Slot& slot : slots_) {
      if (slot.value.has_value()) visit(slot.number, *slot.value);
    }
  }

  size_t size() const { return size_; }
  size_t slots() const { return slots_.size(); }

  static constexpr size_t kKeptSlots = 8'192;  // an empty table shrinks to this many slots

 private:
  static constexpr size_t kFewestSlots = 16;

  struct Slot {
    Number number{};
    std::optional<T> value;
  };

  size_t IndexOf(Number number) const {
    return static_cast<uint64_t>(number) & (slots_.size() - 1);
  }
  Slot& SlotOf(Number number) { return slots_[IndexOf(number)]; }

  // Doubling causes no collisions: numbers that differ in their low bits still differ with one more
  // bit.
  [[gnu::noinline]] void Grow() {
    std::vector<Slot> old = std::exchange(slots_, std::vector<Slot>(slots_.size() * 2));
    for (Slot& slot : old) {
      if (slot.value.has_value()) SlotOf(slot.number) = std::move(slot);
    }
  }

  uint64_t next_;
  std::vector<Slot> slots_;  // a power of two
  size_t size_ = 0;
};

}  // namespace skein

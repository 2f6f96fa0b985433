#include "cmd/skeinmq-bench/devices/books.h"

namespace skein::bench::devices {

void Book::Send(uint32_t number) {
  if (number >= marks_.size()) marks_.resize(uint64_t{number} + 1);
  marks_[number] = kSent;
  ++totals_.sent;
}

void Book::Acknowledge(uint32_t number) {
  if (Add(number, kAcknowledged)) ++totals_.acknowledged;
}

bool Book::Arrive(uint32_t number) {
  if (number >= marks_.size() || (marks_[number] & kSent) == 0) return false;
  const bool first = Add(number, kArrived);
  ++(first ? totals_.arrived : totals_.repeated);
  return first;
}

void Book::Waive(uint32_t device) {
  for (uint64_t number = device; number < marks_.size(); number += devices_)
    Add(number, kWaived);
}

bool Book::HasMissing(uint32_t device) const {
  for (uint64_t number = device; number < marks_.size(); number += devices_) {
    if (IsMissing(number)) return true;
  }
  return false;
}

bool Book::Add(uint64_t number, Mark mark) {
  if ((marks_[number] & mark) != 0) return false;
  if (IsMissing(number)) --totals_.missing;
  marks_[number] |= mark;
  if (IsMissing(number)) ++totals_.missing;
  return true;
}

}  // namespace skein::bench::devices

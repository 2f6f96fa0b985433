// Which messages of one kind the broker has acknowledged, and which have arrived.
//
// Messages are numbered from 0 and go round the devices: message N belongs to device N % devices.
// An arrival can come before its acknowledgement, and in any order. Memory: a byte for each number.
#pragma once

#include <cstdint>
#include <vector>

namespace skein::bench::devices {

struct Totals {
  uint64_t sent = 0;
  uint64_t acknowledged = 0;
  uint64_t arrived = 0;
  uint64_t repeated = 0;
  uint64_t missing = 0;  // acknowledged, but neither arrived nor waived
};

class Book {
 public:
  explicit Book(uint32_t devices) : devices_(devices) {}

  uint32_t DeviceOf(uint32_t number) const { return number % devices_; }

  // Numbers can be left out.
  void Send(uint32_t number);
  // `number` was sent.
  void Acknowledge(uint32_t number);
  // Returns false for a repeat, and for a number that was never sent.
  bool Arrive(uint32_t number);
  // What the device was sent so far need not arrive, because its transient session has ended.
  void Waive(uint32_t device);

  bool HasMissing(uint32_t device) const;
  const Totals& totals() const { return totals_; }

 private:
  enum Mark : uint8_t { kSent = 1, kAcknowledged = 2, kArrived = 4, kWaived = 8 };

  bool IsMissing(uint64_t number) const { return marks_[number] == (kSent | kAcknowledged); }
  // Returns false if the message had this mark already.
  bool Add(uint64_t number, Mark mark);

  uint32_t devices_;
  std::vector<uint8_t> marks_;
  Totals totals_;
};

}  // namespace skein::bench::devices

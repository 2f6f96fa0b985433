// The records about jobs that carry no message, and the groups of a publish. Thread: pure.
#pragma once

#include "broker/shard/topology/mail.h"
#include "cluster/wire/content.h"
#include "cluster/wire/record_bytes.h"
#include "cluster/wire/record_flags.h"

namespace skein::cluster {

inline bool DecodeJobNotice(wire::Reader* reader, shard::Mail* mail) {
  shard::JobNotice& notice = mail->emplace<shard::JobNotice>();
  notice.kind = reader->Take<shard::JobNotice::Kind>();
  notice.only_suspects = reader->Take<uint8_t>() != 0;
  notice.hold_back = reader->Take<uint8_t>();
  notice.group = reader->TakeText();
  return reader->ok() && IsGroup(notice.group) && notice.kind <= shard::JobNotice::Kind::kOverdue;
}

inline bool DecodeJobRequest(wire::Reader* reader, shard::Mail* mail) {
  shard::JobRequest& request = mail->emplace<shard::JobRequest>();
  request.jobs = reader->Take<uint32_t>();
  request.suspects = reader->Take<uint32_t>();
  request.group = reader->TakeText();
  return reader->ok() && IsGroup(request.group);
}

inline bool DecodeGroupAnswer(wire::Reader* reader, shard::Mail* mail) {
  using Verdict = shard::GroupAnswer::Verdict;
  shard::GroupAnswer& answer = mail->emplace<shard::GroupAnswer>();
  answer.token = reader->Take<uint64_t>();
  while (reader->ok() && !reader->done()) {
    if (answer.verdicts.emplace_back(reader->Take<Verdict>()) > Verdict::kAbsent) return false;
  }
  return reader->ok();
}

inline void PutTrail(const shard::ForwardedPublish& publish, wire::Writer* writer) {
  if (publish.scope.queue != shard::kNoPartition) {
    writer->Put(kQueueFollows);
    return writer->Put(static_cast<uint8_t>(publish.scope.queue));
  }
  const shard::GroupTrail* const trail = publish.trail.get();
  if (trail == nullptr) return writer->Put(uint32_t{0});
  writer->Put(static_cast<uint32_t>(trail->tried.size()) | (trail->concluded ? kConcluded : 0) |
              (trail->searched.empty() ? 0 : kSearchedFollows));
  for (const shard::ShardAddress address : trail->tried)
    writer->Put(address.index());
  if (!trail->searched.empty()) writer->PutSet(trail->searched);
}

inline bool TakeGroups(wire::Reader* reader, uint32_t partitions,
                       shard::ForwardedPublish* publish) {
  constexpr uint32_t kAddresses = uint32_t{shard::kMaxNodes} * shard::kMaxShardsANode;
  for (auto left = reader->Take<uint32_t>(); left > 0; --left) {
    const std::string_view group = reader->TakeText();
    if (!reader->ok() || !IsGroup(group)) return false;
    publish->groups.emplace_back(group);
  }
  const auto head = reader->Take<uint32_t>();
  if (head == 0) return reader->ok();
  if (head == kQueueFollows) {
    publish->scope.queue = reader->Take<uint8_t>();
    return reader->ok() && publish->scope.queue < partitions && publish->groups.size() == 1 &&
           publish->scope.empty();
  }
  publish->trail = std::make_unique<shard::GroupTrail>();
  publish->trail->concluded = (head & kConcluded) != 0;
  for (uint32_t left = head & ~(kConcluded | kSearchedFollows); left > 0; --left) {
    const auto index = reader->Take<uint16_t>();
    if (!reader->ok() || index >= kAddresses) return false;
    publish->trail->tried.push_back(shard::ShardAddress::At(index));
  }
  return (head & kSearchedFollows) == 0 || reader->TakeSet(partitions, &publish->trail->searched);
}

inline void PutLentJob(const shard::LentJob& job, wire::Writer* writer) {
  writer->Put(job.worker);
  writer->Put(job.sequence);
  writer->Put(job.id);
  writer->Put(job.lane);
}

inline bool TakeLentJob(wire::Reader* reader, shard::LentJob* job) {
  *job = {reader->Take<uint64_t>(), reader->Take<uint64_t>(), reader->Take<uint64_t>(),
          reader->Take<shard::Lane>()};
  return reader->ok() && job->lane < shard::kLanes;
}

inline void PutLaneReport(const shard::LaneReport& report, wire::Writer* writer) {
  writer->PutText(report.queue);
  writer->Put(report.epoch);
  writer->Put(static_cast<uint8_t>(report.restart));
  writer->Put(static_cast<uint8_t>(!report.served.empty()));
  if (!report.served.empty()) writer->PutSet(report.served);
  writer->Put(static_cast<uint32_t>(report.results.size()));
  for (const shard::LaneReport::Result& result : report.results) {
    PutLentJob(result.name, writer);
    writer->Put(result.outcome);
    writer->Put(result.delivery);
    writer->PutText(result.dead_for);
    writer->PutText(result.client_id);
  }
  for (const shard::LaneReport::Worker& worker : report.workers) {
    writer->Put(worker.token);
    writer->PutText(worker.client_id);
    writer->Put(worker.window);
    writer->Put(static_cast<uint8_t>(worker.gone));
    writer->Put(static_cast<uint16_t>(worker.held.size()));
    for (const shard::Lane lane : worker.held)
      writer->Put(lane);
  }
}

inline bool DecodeLaneReport(wire::Reader* reader, uint32_t partitions, shard::Mail* mail) {
  using Outcome = shard::LaneReport::Outcome;
  shard::LaneReport& report = mail->emplace<shard::LaneReport>();
  report.queue = reader->TakeText();
  report.epoch = reader->Take<uint64_t>();
  report.restart = reader->Take<uint8_t>() != 0;
  if (reader->Take<uint8_t>() != 0 && !reader->TakeSet(partitions, &report.served)) return false;
  for (auto left = reader->Take<uint32_t>(); left > 0; --left) {
    shard::LaneReport::Result& result = report.results.emplace_back();
    if (!TakeLentJob(reader, &result.name)) return false;
    result.outcome = reader->Take<Outcome>();
    result.delivery = reader->Take<uint32_t>();
    result.dead_for = reader->TakeText();
    result.client_id = reader->TakeText();
    if (result.outcome > Outcome::kExhausted || !IsName(result.dead_for) ||
        !IsName(result.client_id))
      return false;
  }
  while (reader->ok() && !reader->done()) {
    shard::LaneReport::Worker& worker = report.workers.emplace_back();
    worker.token = reader->Take<uint64_t>();
    worker.client_id = reader->TakeText();
    worker.window = reader->Take<uint32_t>();
    worker.gone = reader->Take<uint8_t>() != 0;
    for (auto left = reader->Take<uint16_t>(); left > 0 && reader->ok(); --left) {
      if (worker.held.emplace_back(reader->Take<shard::Lane>()) > shard::kAnyLane) return false;
    }
    if (!IsName(worker.client_id)) return false;
  }
  return reader->ok() && IsName(report.queue);
}

}  // namespace skein::cluster

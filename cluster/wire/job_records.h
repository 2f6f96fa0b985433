// Decodes the records of a pull that carry no message. Thread: pure.
#pragma once

#include "broker/shard/topology/mail.h"
#include "cluster/wire/content.h"
#include "cluster/wire/record_bytes.h"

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

}  // namespace skein::cluster

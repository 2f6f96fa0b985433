// The records between streams and their readers. Thread: pure.
#pragma once

#include "broker/shard/topology/mail.h"
#include "cluster/wire/content.h"
#include "cluster/wire/record_bytes.h"

namespace skein::cluster {

static_assert(sizeof(session::StreamPosition) == 24, "three numbers");

inline void PutStreamRequest(const shard::StreamRequest& request, wire::Writer* writer) {
  writer->Put(request.kind);
  writer->Put(request.reader);
  writer->Put(request.from);
  writer->PutText(request.stream);
  writer->PutText(request.filter);
  writer->PutText(request.holder);
  writer->PutText(request.client_id);
}

inline bool DecodeStreamRequest(wire::Reader* reader, shard::Mail* mail) {
  shard::StreamRequest& request = mail->emplace<shard::StreamRequest>();
  request.kind = reader->Take<shard::StreamRequest::Kind>();
  request.reader = reader->Take<uint64_t>();
  request.from = reader->Take<session::StreamPosition>();
  request.stream = reader->TakeText();
  request.filter = reader->TakeText();
  if (!reader->done()) request.holder = reader->TakeText();  // 5ea6ad70 sends and reads none
  if (!reader->done()) request.client_id = reader->TakeText();
  return reader->ok() && request.kind <= shard::StreamRequest::Kind::kLeave &&
         IsName(request.stream) && (request.filter.empty() || IsFilter(request.filter));
}

void PutStreamPage(const shard::StreamPage& page, wire::Writer* writer, auto put_message) {
  writer->Put(page.status);
  writer->Put(page.reader);
  writer->Put(page.asked);
  writer->Put(page.next);
  writer->Put(page.missed);
  writer->Put(page.end);
  for (const shard::StreamPage::Entry& entry : page.entries) {
    writer->Put(entry.sequence);
    writer->Put(entry.time);
    put_message(*entry.message);
  }
}

// take_message() returns null for a malformed one.
bool DecodeStreamPage(wire::Reader* reader, shard::Mail* mail, auto take_message) {
  shard::StreamPage& page = mail->emplace<shard::StreamPage>();
  page.status = reader->Take<shard::StreamPage::Status>();
  page.reader = reader->Take<uint64_t>();
  page.asked = reader->Take<session::StreamPosition>();
  page.next = reader->Take<session::StreamPosition>();
  page.missed = reader->Take<uint64_t>();
  page.end = reader->Take<uint64_t>();
  while (reader->ok() && !reader->done()) {
    page.entries.push_back({reader->Take<uint64_t>(), reader->Take<TimeMs>(), take_message()});
    if (!page.entries.back().message || !IsRetainedTime(page.entries.back().time)) return false;
  }
  return reader->ok() && page.status <= shard::StreamPage::Status::kTooManyReaders;
}

}  // namespace skein::cluster

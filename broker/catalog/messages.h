// What the catalog's keepers say to each other, and its bytes.
//
// Purpose: the values of skein/entries/v1/catalog_mail.proto. Messages from one node to another
// arrive in order, or the link ends. Thread: values. Errors: bytes that make no sense give none.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "broker/base/types.h"
#include "broker/catalog/batch.h"
#include "broker/catalog/history.h"

namespace skein::catalog {

// To every linked node, whenever it changes.
struct Report {
  Position position;     // of the table by which the sender decides
  Position saved;        // of the table on its disk
  bool leads = false;    // it is the owner, and takes requests
  bool current = false;  // its gate is open
  TimeMs lease_ms = 0;   // its gate closes within this time when it is cut off
  bool operator==(const Report&) const = default;
};

// Asks for what follows `have`. One Part answers it.
struct Fetch {
  Position have;
  bool more = false;  // or for the next part of the snapshot that is under way
};

struct Part {
  std::vector<Step> steps;
  // The one step is a piece of a whole table, which replaces the receiver's when no more follows.
  bool snapshot = false;
  bool more = false;
  bool vouched = false;  // the sender's gate is open, and this leads to the sender's very table
};

// To the owner. One Reply answers it.
struct Request {
  uint64_t id = 0;
  Batch batch;
};

struct Reply {
  uint64_t id = 0;
  Outcome outcome;    // never kApplied: that is for the node that asked to find out
  Position position;  // with kCommitted
};

// A provisional change. It is committed together with a receipt for its id and for each that it
// supersedes, so that no node commits any of them again.
struct Proposal {
  uint64_t id = 0;
  Change change;  // of erasing: `expect` is the committed revision that was seen
  std::vector<uint64_t> supersedes = {};  // the proposals for the same entry that were seen
};

using Message = std::variant<Report, Fetch, Part, Request, Reply, std::vector<Proposal>>;

std::string EncodeMail(const Message& message);
std::optional<Message> DecodeMail(std::string_view bytes);

// The values of entries of the kinds kCatalogHead and kProposal.
std::string EncodePosition(const Position& position);
std::optional<Position> DecodePosition(const std::string& bytes);
std::string EncodeProposal(const Proposal& proposal);
std::optional<Proposal> DecodeProposal(const std::string& bytes);

}  // namespace skein::catalog

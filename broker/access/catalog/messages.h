// The messages that nodes exchange about the catalog, and their encoding.
//
// Purpose: the values of skein/entries/v1/catalog_mail.proto. Messages from one node to another
// arrive in order, or the link ends. Thread: values. Errors: the decoders return nullopt for
// malformed bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "broker/access/catalog/batch.h"
#include "broker/access/catalog/history.h"
#include "broker/base/types.h"

namespace skein::catalog {

// A node sends its report to every linked node whenever the report changes.
struct Report {
  Position position;     // of the table by which the sender decides
  Position saved;        // of the table on its disk
  bool leads = false;    // the sender is the catalog's owner, and accepts requests
  bool current = false;  // the sender's Catalog::IsCurrent()
  TimeMs lease_ms = 0;   // if the sender is cut off, `current` ends within this time
  bool operator==(const Report&) const = default;
};

// Asks for the steps after `have`. One Part answers it.
struct Fetch {
  Position have;
  bool more = false;  // true: asks for the next part of the snapshot under way instead
};

struct Part {
  std::vector<Step> steps;
  // `steps` holds one piece of a whole table. After the last piece (`more` is false), that table
  // replaces the receiver's.
  bool snapshot = false;
  bool more = false;
  bool vouched = false;  // the sender's table is current, and this part leads to exactly that table
};

// Asks the catalog's owner to commit a batch. One Reply answers it.
struct Request {
  uint64_t id = 0;
  Batch batch;
};

struct Reply {
  uint64_t id = 0;
  Outcome outcome;    // never kApplied: the requesting node determines that itself
  Position position;  // with kCommitted
};

// A provisional change. It is committed together with a receipt for its id and for each that it
// supersedes, so that no node commits any of them again.
struct Proposal {
  uint64_t id = 0;
  Change change;  // for an erasure, `expect` is the committed revision that was seen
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

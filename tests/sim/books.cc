#include "tests/sim/books.h"

#include <algorithm>
#include <utility>

namespace skein::sim {
namespace {

constexpr std::string_view kShare = "$share/";

bool IsShared(const std::string& filter) {
  return filter.starts_with(kShare);
}

std::string Describe(const Publication& p) {
  return p.payload + " to " + p.topic + " (QoS " + std::to_string(static_cast<int>(p.qos)) +
         ", sent at " + std::to_string(p.sent) +
         (p.acknowledged == kNotYet ? ")"
                                    : ", acknowledged at " + std::to_string(p.acknowledged) + ")");
}

}  // namespace

bool Matches(const std::string& filter, const std::string& topic) {
  std::string_view plain = filter;
  if (IsShared(filter)) plain.remove_prefix(plain.find('/', kShare.size()) + 1);
  if (plain == topic) return true;
  if (!plain.ends_with("/+") && !plain.ends_with("/#")) return false;
  plain.remove_suffix(1);
  return topic.starts_with(plain);
}

size_t Books::Sent(Publication publication) {
  publication.sent = Next();
  if (!publication.payload.empty()) by_payload_[publication.payload] = publications_.size();
  publications_.push_back(std::move(publication));
  return publications_.size() - 1;
}

size_t Books::Open(const std::string& client_id, bool durable) {
  SessionBook book;
  book.client_id = client_id;
  book.durable = durable;
  sessions_.push_back(std::move(book));
  return sessions_.size() - 1;
}

bool Books::AreWillsWatched() const {
  const auto watches = [](const SubscriptionEntry& each) {
    return each.filter == "w/+" && each.acknowledged != kNotYet && each.ended == kNotYet;
  };
  return std::ranges::any_of(sessions_, [&](const SessionBook& book) {
    return book.durable && std::ranges::any_of(book.subscriptions, watches);
  });
}

void Books::NoteRefusal() {
  for (Publication& each : publications_)
    each.may_be_refused |= each.acknowledged == kNotYet;
}

size_t Books::acknowledged() const {
  return static_cast<size_t>(std::count_if(publications_.begin(), publications_.end(),
                                           [](auto& p) { return p.acknowledged != kNotYet; }));
}

void Books::Received(size_t session, const std::string& topic, const std::string& payload, Qos qos,
                     TimeMs at) {
  Next();
  ++received_;
  SessionBook& book = sessions_[session];
  const std::string who = book.client_id + " got " + payload;
  const auto wanted =
      std::ranges::find_if(book.subscriptions, [&](auto& s) { return Matches(s.filter, topic); });
  if (wanted == book.subscriptions.end()) return Broken(who + ", which it has not subscribed to");
  const int times = ++book.received[payload];
  const bool shared =
      std::any_of(book.subscriptions.begin(), book.subscriptions.end(),
                  [&](auto& s) { return IsShared(s.filter) && Matches(s.filter, topic); });
  if (payload.starts_with("w")) {
    if (shared) return;  // a job can run twice while its queue's filter changes
    if (book.durable && times > 1) Broken(who + ", a will, twice");
    if (times == 1)
      wills_.Received(payload, {book.client_id, book.partition, at, book.last_connection,
                                book.hinted, wanted->acknowledged});
    return;
  }
  const auto known = by_payload_.find(payload);
  if (known == by_payload_.end()) return Broken(who + ", which nobody has published");
  const Publication& publication = publications_[known->second];
  if (publication.topic != topic || publication.qos != qos)
    return Broken(who + " with another topic or QoS than it was published with");
  int& connection = book.last_connection[publication.publisher];
  connection = std::max(connection, publication.connection);
  if (shared && qos == Qos::kExactlyOnce && !jobs_received_.insert(payload).second &&
      FailuresSince(publication.sent) < 2)
    return Broken(who + ", a QoS 2 job that a member had before");
  if (shared && topic == ordered_topic_) return JudgeJobOrder(publication, who);
  if (shared) return;
  if (qos == Qos::kExactlyOnce && times > 1) return Broken(who + ", QoS 2, twice");
  if (times > 1) return;
  // What was sent before somebody subscribed, and comes again after it, comes late; so does what
  // comes through a newer subscription than the one that it was sent for.
  const bool promised =
      std::any_of(book.subscriptions.begin(), book.subscriptions.end(), [&](auto& s) {
        return Matches(s.filter, topic) && s.acknowledged < publication.sent && s.ended == kNotYet;
      });
  if (!promised) return;
  const auto check = [&](int stretch) {
    int& last = book.last_number[{publication.publisher, topic, stretch}];
    if (publication.number < last) Broken(who + " after number " + std::to_string(last));
    last = std::max(last, publication.number);
  };
  // Sent again, it may overtake what is kept where it was sent first.
  if (publication.repeated && (refusing_ || publication.may_be_refused)) return;
  if (publication.repeated && book.hinted) return;
  // A fault may have cost a transient session the first copy.
  if (publication.repeated && !book.durable && book.connected < last_fault_) return;
  check(publication.stretch);
  if (publication.durable_publisher && !book.hinted) check(-1);
}

void Books::JudgeJobOrder(const Publication& job, const std::string& who) {
  if (!jobs_finished_.insert(job.payload).second) return;
  int& last = last_job_[{job.publisher, job.stretch}];
  if (job.number < last) Broken(who + ", an ordered job, after number " + std::to_string(last));
  last = std::max(last, job.number);
}

void Books::Judge(Event last_fault) {
  std::set<std::string> groups;
  for (const SessionBook& book : sessions_) {
    for (const SubscriptionEntry& sub : book.subscriptions) {
      if (IsShared(sub.filter)) groups.insert(sub.filter);
      if (IsShared(sub.filter) || sub.ended != kNotYet || sub.acknowledged == kNotYet) continue;
      if (sub.filter == kStatusFilter) continue;
      // A transient session has no promise but while nothing happens to it.
      if (!book.durable && book.connected < last_fault) continue;
      const Event from = book.durable ? sub.acknowledged : std::max(sub.acknowledged, last_fault);
      for (const Publication& p : publications_) {
        if (p.payload.empty() || p.acknowledged == kNotYet || p.sent < from ||
            !Matches(sub.filter, p.topic))
          continue;
        if (!book.received.contains(p.payload))
          Broken(book.client_id + " (" + sub.filter + ", SUBACK at " +
                 std::to_string(sub.acknowledged) + ") never got " + Describe(p));
      }
    }
  }
  for (const std::string& group : groups) {
    for (const std::string& message : OwedTo(group))
      Broken("nobody in " + group + " ever got " + message);
  }
}

void Books::JudgeWills(const FaultLog& log) {
  for (const std::string& text : wills_.Judge(will_rules_, log))
    Broken(text);
}

// While a group had a durable member, somebody in it has everything.
std::vector<std::string> Books::OwedTo(const std::string& group_filter) const {
  std::vector<std::string> owed;
  Event from = kNotYet;
  for (const SessionBook& book : sessions_) {
    for (const SubscriptionEntry& sub : book.subscriptions) {
      if (book.durable && sub.filter == group_filter && sub.ended == kNotYet)
        from = std::min(from, sub.acknowledged);
    }
  }
  for (const Publication& p : publications_) {
    if (p.payload.empty() || p.acknowledged == kNotYet || p.sent < from ||
        !Matches(group_filter, p.topic))
      continue;
    const bool had = std::any_of(sessions_.begin(), sessions_.end(), [&](const SessionBook& book) {
      return book.received.contains(p.payload) &&
             std::any_of(book.subscriptions.begin(), book.subscriptions.end(),
                         [&](auto& s) { return s.filter == group_filter; });
    });
    if (!had) owed.push_back(Describe(p));
  }
  return owed;
}

void Books::JudgeRetainedDisks(size_t publication, int disks) {
  const Publication& p = publications_[publication];
  if (disks > 1 || !p.all_linked || p.sent < last_fault_) return;
  // A node that has a newer message does not store this one.
  const bool raced =
      std::any_of(publications_.begin(), publications_.end(), [&](const auto& other) {
        return &other != &p && other.retain && other.topic == p.topic &&
               other.acknowledged > p.sent;
      });
  if (!raced) Broken(Describe(p) + " is retained on " + std::to_string(disks) + " disks only");
}

// A subscriber can keep a value whose publish a crash has left unacknowledged, until the topic's
// next publish.
bool Books::MayBeKept(const Publication& value, const FaultLog& log) const {
  const TimeMs crashed_at = log.EndOf(value.node, value.sent_at);
  if (value.acknowledged != kNotYet || crashed_at == kNever ||
      log.SettledAt(value.sent_at) < crashed_at)
    return false;
  return std::ranges::none_of(publications_, [&](const Publication& next) {
    return next.retain && next.topic == value.topic && next.acknowledged != kNotYet &&
           next.sent_at > crashed_at;
  });
}

std::optional<std::string> Books::OutdatedValue(size_t session, const std::string& topic,
                                                const std::string& stored,
                                                const FaultLog& log) const {
  const SessionBook& book = sessions_[session];
  const bool watches = std::ranges::any_of(book.subscriptions, [&](const SubscriptionEntry& each) {
    return Matches(each.filter, topic) && each.acknowledged != kNotYet && each.ended == kNotYet;
  });
  const bool got_any = book.picture.contains(topic);
  const std::string kept = got_any ? book.picture.at(topic) : "";
  if (!watches || kept == stored) return std::nullopt;
  // All deletions look alike.
  const bool excused =
      got_any && std::ranges::any_of(publications_, [&](const Publication& each) {
        return each.retain && each.topic == topic && each.payload == kept && MayBeKept(each, log);
      });
  if (excused) return std::nullopt;
  return kept;
}

void Books::JudgePicture(size_t session, const std::string& topic, const std::string& stored,
                         const FaultLog& log) {
  if (const std::optional<std::string> kept = OutdatedValue(session, topic, stored, log))
    Broken(sessions_[session].client_id + " keeps '" + *kept + "' for " + topic + ", but '" +
           stored + "' is retained");
}

void Books::JudgeRetained(const std::string& topic,
                          const std::vector<std::optional<std::string>>& at_nodes) {
  for (const auto& each : at_nodes) {
    if (each != at_nodes.front())
      return Broken(topic + ": nodes retain different messages: " + each.value_or("none") +
                    " and " + at_nodes.front().value_or("none"));
  }
  const std::string last = at_nodes.front().value_or("");
  bool any = false;
  for (const Publication& p : publications_) {
    if (!p.retain || p.topic != topic) continue;
    any |= p.acknowledged != kNotYet;
    if (p.payload != last) continue;
    const bool overwritten =
        std::any_of(publications_.begin(), publications_.end(), [&](const Publication& later) {
          return later.retain && later.topic == topic && later.acknowledged != kNotYet &&
                 p.acknowledged != kNotYet && later.sent > p.acknowledged;
        });
    if (!overwritten) return;  // it may be the last
  }
  if (last.empty() && !any) return;
  Broken(topic + ": retains '" + last + "', which is not the last that was acknowledged");
}

}  // namespace skein::sim

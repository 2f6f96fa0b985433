#include "broker/shard/jobs/jobs.h"

#include <utility>

namespace skein::shard::jobs {

Jobs::Jobs(const ShardState::Services& uses, const TimeMs* now, const Neighbours& with,
           BacklogReceiver::DeadLettersOf dead_letters_of,
           std::function<void(Connection& worker, EndCause cause)> close)
    : now_(*now),
      alarm_(with.groups->alarm()),
      dispatcher_(*with.dispatcher),
      puller_(uses, &with.groups->workers(), &with.groups->owners(), &with.groups->copies(),
              &alarm_),
      receiver_(uses, with.access, with.deliverer, with.tracker, &with.groups->picker(),
                &with.groups->owners(), &with.groups->workers(), &with.groups->copies(), &puller_,
                std::move(dead_letters_of)),
      offers_(uses, &with.groups->owners(), &with.groups->picker(), &receiver_, with.dispatcher,
              with.search),
      ended_(uses, with.dispatcher, &with.queues->stored(), &with.queues->ends(), with.receipts,
             &with.groups->owners(), &offers_, &with.queues->report(), &with.groups->copies(),
             &alarm_),
      lender_(uses, &with.groups->copies(), &ended_, with.window, with.pending_receipts),
      taker_(uses, &with.groups->owners(), &ended_, with.deliverer),
      moves_(uses, &with.groups->owners(), &taker_, &ended_, with.deliverer, &with.groups->paused(),
             with.routes),
      ordered_queues_(uses, &with.groups->owners(), with.deliverer, &with.queues->stored(),
                      with.receipts, &offers_, &ended_, &alarm_),
      ordered_workers_(uses, with.access, with.sender, with.deliverer, &with.groups->owners(),
                       &with.groups->workers(), &with.groups->copies(), &alarm_),
      deadlines_(uses, with.deliverer, std::move(close)),
      backlogs_(uses, &with.groups->workers(), &with.groups->owners(), &taker_, &moves_,
                &ordered_queues_, &ended_, &deadlines_, with.routes, &alarm_),
      failures_(uses, &ended_, &with.queues->ends(), &ordered_workers_),
      replays_(uses, &with.queues->stored(), with.deliverer, &with.groups->owners(), &alarm_),
      purges_(uses, &with.queues->stored(), with.deliverer, &alarm_) {}

void Jobs::TakePages() {
  ended_.TakePages();
  taker_.TakePages();
  ordered_queues_.TakePages();
  ordered_workers_.TakePages();
  replays_.TakePages();
  purges_.TakePages();
}

void Jobs::Run() {
  alarm_.Clear();
  replays_.Run();
  purges_.Run();
  backlogs_.Run();
  ended_.Run();
  puller_.Run();
  ordered_queues_.Run();
  ordered_workers_.Run();
  dispatcher_.ResumeGroups();
}

}  // namespace skein::shard::jobs

#include "broker/shard/jobs/jobs.h"

namespace skein::shard::jobs {

Jobs::Jobs(const ShardState::Services& uses, const TimeMs* now, const Neighbours& with)
    : now_(*now),
      alarm_(*with.alarm),
      dispatcher_(*with.dispatcher),
      puller_(uses, with.workers, with.owners, with.copies, with.alarm),
      receiver_(uses, with.access, with.deliverer, with.tracker, with.picker, with.owners,
                with.workers, with.copies, &puller_, with.dead_letters_of),
      offers_(uses, with.owners, with.picker, &receiver_, with.dispatcher, with.search),
      ended_(uses, with.dispatcher, with.stored, with.ends, with.receipts, with.owners, &offers_,
             with.report, with.copies, with.alarm),
      lender_(uses, with.copies, &ended_, with.window, with.pending_receipts),
      taker_(uses, with.owners, &ended_, with.deliverer),
      moves_(uses, with.owners, &taker_, &ended_, with.deliverer, with.paused, with.routes),
      ordered_queues_(uses, with.owners, with.deliverer, with.stored, with.receipts, &offers_,
                      &ended_, with.alarm),
      ordered_workers_(uses, with.access, with.sender, with.deliverer, with.owners, with.workers,
                       with.copies, with.alarm),
      deadlines_(uses, with.deliverer, with.close),
      backlogs_(uses, with.workers, with.owners, &taker_, &moves_, &ordered_queues_, &ended_,
                &deadlines_, with.routes, with.alarm),
      failures_(uses, &ended_, with.ends, &ordered_workers_),
      replays_(uses, with.stored, with.deliverer, with.owners, with.alarm),
      purges_(uses, with.stored, with.deliverer, with.alarm) {}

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

#include "broker/access/auth/connection_rates.h"

namespace skein::auth {
namespace {

bool Take(Rate& rate, uint32_t per_second, TimeMs now) {
  if (rate.ready_at() > now) return false;
  rate.Take(1, per_second, now);
  return true;
}

}  // namespace

void ConnectionRates::Configure(const Options& options) {
  MutexLock lock(mutex_);
  options_ = options;
  sources_.SetMostBytes(options.most_bytes);
  if (options.per_source == 0) sources_.Clear();
}

const char* ConnectionRates::AdmitAny(TimeMs now) {
  MutexLock lock(mutex_);
  if (options_.all == 0 || Take(all_, options_.all, now)) return nullptr;
  return "the listener's connection_rate";
}

const char* ConnectionRates::AdmitSource(const IpBytes& source, TimeMs now) {
  MutexLock lock(mutex_);
  if (options_.per_source == 0) return nullptr;
  if (Take(sources_.Touch(SourceOf(source)), options_.per_source, now)) return nullptr;
  return "the listener's connection_rate_per_source";
}

}  // namespace skein::auth

#include "broker/mqtt/message_cache.h"

#include <utility>

#include "absl/base/config.h"
#include "broker/base/check.h"

namespace skein::mqtt {

MessageCache::MessageCache() {
  SKEIN_CHECK(current_ == nullptr);
#ifndef ABSL_HAVE_ADDRESS_SANITIZER
  current_ = this;
#endif
}

MessageCache::~MessageCache() {
  current_ = nullptr;
  Clear();
}

void MessageCache::Clear() {
  for (Block*& first : free_) {
    while (first != nullptr)
      ::operator delete(std::exchange(first, first->next));
  }
  bytes_ = 0;
}

}  // namespace skein::mqtt

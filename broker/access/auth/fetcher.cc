#include "broker/access/auth/fetcher.h"

#include <curl/curl.h>

#include <map>
#include <optional>
#include <utility>

#include "broker/base/curl_pem.h"
#include "broker/base/steady_now.h"

namespace skein::auth {
namespace {

constexpr int kPollMs = 1'000;
// Of the bodies in one queue. Clients choose their size, and no user is charged for them.
constexpr size_t kMaxWaitingBytes = size_t{8} << 20;
constexpr long kConnectionsKept = 128;  // NOLINT(google-runtime-int): libcurl's type

}  // namespace

// The requests to one URL. Only the fetcher's thread uses `pace` and the counts.
struct Fetcher::Lane {
  TurnQueue<std::unique_ptr<Transfer>> waiting;
  ServerPace pace;
  size_t running = 0;
  std::map<size_t, size_t> running_of = {};  // by Turn::tenant
};

struct Fetcher::Transfer {
  FetchRequest request;
  Done done;
  Lane* lane = nullptr;
  TimeMs queued_at = 0;
  TimeMs sent_at = 0;
  CURL* easy = nullptr;
  curl_slist* headers = nullptr;
  FetchAnswer answer;
  bool too_large = false;
  char error[CURL_ERROR_SIZE] = "";

  Transfer() = default;
  Transfer(const Transfer&) = delete;
  ~Transfer() {
    if (easy != nullptr) curl_easy_cleanup(easy);
    curl_slist_free_all(headers);
  }

  static size_t Take(char* data, size_t, size_t size, void* self) {
    auto* const transfer = static_cast<Transfer*>(self);
    if (transfer->answer.body.size() + size > transfer->request.max_bytes) {
      transfer->too_large = true;
      return 0;
    }
    transfer->answer.body.append(data, size);
    return size;
  }

  // False: libcurl cannot.
  bool Prepare();
  void Finish(CURLcode code);
  void CrowdOut() {
    answer.error = "too many requests wait";
    answer.crowded_out = true;
    done(std::move(answer));
  }
};

bool Fetcher::Transfer::Prepare() {
  easy = curl_easy_init();
  if (easy == nullptr) return false;
  for (const std::string& header : request.headers)
    headers = curl_slist_append(headers, header.c_str());
  curl_easy_setopt(easy, CURLOPT_PRIVATE, this);
  curl_easy_setopt(easy, CURLOPT_URL, request.url.c_str());
  curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https");
  if (!request.use_proxy) curl_easy_setopt(easy, CURLOPT_PROXY, "");
  curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(easy, CURLOPT_FOLLOWLOCATION, 0L);
  curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, static_cast<long>(request.timeout_ms));  // NOLINT
  curl_easy_setopt(easy, CURLOPT_HTTPHEADER, headers);
  curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, &Transfer::Take);
  curl_easy_setopt(easy, CURLOPT_WRITEDATA, this);
  curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, error);
  curl_easy_setopt(easy, CURLOPT_USERAGENT, "skeinmqd");
  if (!request.body.empty()) {
    curl_easy_setopt(easy, CURLOPT_POSTFIELDS, request.body.data());
    curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE,
                     static_cast<long>(request.body.size()));  // NOLINT
  }
  if (request.tls != nullptr) {
    UsePemTexts(*request.tls, easy);
  } else {
    UseSystemAuthorities(easy);
  }
  return true;
}

void Fetcher::Transfer::Finish(CURLcode code) {
  if (code == CURLE_OK) {
    long status = 0;  // NOLINT(google-runtime-int)
    const char* type = nullptr;
    curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_getinfo(easy, CURLINFO_CONTENT_TYPE, &type);
    answer.status = static_cast<int>(status);
    if (type != nullptr) answer.content_type = type;
  } else {
    answer.body.clear();
    answer.error = too_large ? "the answer is too large"
                             : (error[0] != '\0' ? error : curl_easy_strerror(code));
  }
  --lane->running;
  if (--lane->running_of[request.turn.tenant] == 0) lane->running_of.erase(request.turn.tenant);
  lane->pace.OnOutcome({queued_at, sent_at, code == CURLE_OK, !request.waiter.gone()}, SteadyNow());
  done(std::move(answer));
}

struct Fetcher::Loop {
  CURLM* multi = nullptr;
  std::map<CURL*, std::unique_ptr<Transfer>> running;

  Loop() : multi(curl_multi_init()) {
    curl_multi_setopt(multi, CURLMOPT_MAXCONNECTS, kConnectionsKept);
  }
  ~Loop() {
    Drop();
    curl_multi_cleanup(multi);
  }
  void Drop() {
    for (auto& [easy, transfer] : running)
      curl_multi_remove_handle(multi, easy);
    running.clear();
  }

  void Start(std::unique_ptr<Transfer> transfer) {
    transfer->sent_at = SteadyNow();
    if (!transfer->Prepare()) return transfer->Finish(CURLE_FAILED_INIT);
    CURL* const easy = transfer->easy;
    running[easy] = std::move(transfer);
    curl_multi_add_handle(multi, easy);
  }

  void Reap() {
    int left = 0;
    while (const CURLMsg* const message = curl_multi_info_read(multi, &left)) {
      if (message->msg != CURLMSG_DONE) continue;
      const CURLcode code = message->data.result;
      const auto found = running.find(message->easy_handle);
      const std::unique_ptr<Transfer> transfer = std::move(found->second);
      running.erase(found);
      curl_multi_remove_handle(multi, transfer->easy);
      transfer->Finish(code);
    }
  }
};

Fetcher::Fetcher(size_t max_waiting, size_t batch) : max_waiting_(max_waiting), batch_(batch) {
  static const CURLcode kInitialized = curl_global_init(CURL_GLOBAL_DEFAULT);
  (void)kInitialized;
  loop_ = std::make_unique<Loop>();
}

Fetcher::~Fetcher() {
  Stop();
}

void Fetcher::Send(FetchRequest request, Done done) {
  auto transfer = std::make_unique<Transfer>();
  transfer->queued_at = SteadyNow();
  transfer->request = std::move(request);
  transfer->done = std::move(done);
  std::optional<std::unique_ptr<Transfer>> out;
  {
    std::lock_guard lock(mutex_);
    if (stopping_) return;
    const int64_t timeout_ms = transfer->request.timeout_ms;
    std::unique_ptr<Lane>& lane = lanes_[{transfer->request.url, timeout_ms}];
    if (lane == nullptr) {
      lane = std::make_unique<Lane>(
          Lane{TurnQueue<std::unique_ptr<Transfer>>(max_waiting_, batch_), ServerPace(timeout_ms)});
    }
    transfer->lane = lane.get();
    const Turn turn = transfer->request.turn;
    const size_t places = 1 + (transfer->request.body.size() * max_waiting_ / kMaxWaitingBytes);
    out = lane->waiting.Push(turn, std::move(transfer), places);
    // Nobody who does without HTTP pays for a thread.
    if (!thread_.joinable()) thread_ = std::thread([this] { Run(); });
  }
  curl_multi_wakeup(loop_->multi);
  if (out.has_value()) (*out)->CrowdOut();
}

void Fetcher::Dequeue(Transfers* to_send, Transfers* given_up) {
  const TimeMs now = SteadyNow();
  for (auto& [url, lane] : lanes_) {
    // The server may be slow for one tenant only, so the others have a few places beyond the
    // window.
    const size_t window = lane->pace.Window(now);
    while (!lane->waiting.empty() && lane->running < window + ServerPace::kMinInFlight) {
      std::optional<size_t> busy;
      if (lane->running >= window)
        busy = std::ranges::max_element(lane->running_of, {}, [](auto& each) {
                 return each.second;
               })->first;
      std::unique_ptr<Transfer> next = lane->waiting.Pop(busy).value_or(nullptr);
      if (next == nullptr) break;
      const bool sends = !next->request.waiter.gone() &&
                         lane->pace.Judge(next->queued_at, now) == ServerPace::Verdict::kSend;
      if (sends) ++lane->running;
      if (sends) ++lane->running_of[next->request.turn.tenant];
      (sends ? to_send : given_up)->push_back(std::move(next));
    }
  }
  std::erase_if(lanes_, [](const auto& each) { return each.second->running == 0; });
}

void Fetcher::Run() {
  for (;;) {
    int running = 0;
    curl_multi_perform(loop_->multi, &running);
    loop_->Reap();
    Transfers to_send;
    Transfers given_up;
    {
      std::lock_guard lock(mutex_);
      if (stopping_) return;
      Dequeue(&to_send, &given_up);
    }
    for (std::unique_ptr<Transfer>& transfer : given_up)
      transfer->CrowdOut();
    for (std::unique_ptr<Transfer>& transfer : to_send)
      loop_->Start(std::move(transfer));
    if (to_send.empty()) curl_multi_poll(loop_->multi, nullptr, 0, kPollMs, nullptr);
  }
}

void Fetcher::Stop() {
  {
    std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  curl_multi_wakeup(loop_->multi);
  if (thread_.joinable()) thread_.join();
  loop_->Drop();
  lanes_.clear();
}

}  // namespace skein::auth

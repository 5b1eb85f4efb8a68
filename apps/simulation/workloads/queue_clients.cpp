#include "synod/apps/simulation/workloads/queue_clients.hpp"

#include "synod/apps/simulation/checks/history.hpp"
#include "synod/apps/store/protocol/store_contract.hpp"

namespace synod::simulation {

queue_clients::queue_clients(run_context& context, uint32_t participant_index, std::vector<uint32_t> gateways)
  : context_{context}, gateways_{std::move(gateways)}, producer_{context, participant_index, "producer", database} {
  has_receipts_ = !context.drawn.first_release && context.drawn.options.seed % 2 == 0; // The default patterns match.
  for (int i = 0; i < 3; ++i)
    workers_.emplace_back(context, participant_index, fmt::format("job-worker-{}", i), database);
}

void queue_clients::start() {
  later([this] { produce(); });
  for (auto& worker : workers_)
    later([this, &worker] { work(worker); });
}

void queue_clients::stop() {
  is_stopped_ = true;
  producer_.close();
  for (auto& worker : workers_)
    worker.close();
}

void queue_clients::later(std::function<void()> step) {
  context_.time.after(random_.around(std::chrono::milliseconds{600}), [this, step = std::move(step)] {
    if (!is_stopped_)
      step();
  });
}

void queue_clients::produce() {
  resp_caller::command sent{"LPUSH", "queue:jobs"};
  for (auto left = random_.between(1, 4); left > 0; --left)
    sent.push_back(fmt::format("job-{}", ++jobs_));
  if (!has_receipts_)
    sent = {"CONFIG", "SET", "synod-receipt-keys", "queue:j*"};
  producer_.call(some_gateway(), {sent}, std::chrono::seconds{3}, [this, sent](auto& reply) {
    if (reply == "OK")
      has_receipts_ = true;
    else if (reply && std::isdigit(static_cast<unsigned char>(reply->front())))
      acknowledged_.insert(sent.begin() + 2, sent.end());
    else
      producer_.close(); // Try another gateway.
    later([this] { produce(); });
  });
}

void queue_clients::work(resp_caller& worker) {
  auto is_impatient = random_.below(4) == 0;
  auto limit = is_impatient ? random_.around(6 * context_.drawn.latency) : duration{std::chrono::seconds{8}};
  const resp_caller::command sent{random_.of<const char*>({"BLPOP", "BRPOP"}), "queue:jobs", "2"};
  worker.call(some_gateway(), {sent}, limit, [this, &worker](auto& reply) {
    if (reply)
      replies_.insert(*reply);
    later([this, &worker] { work(worker); });
  });
}

void queue_clients::check_end() const {
  auto& config = *context_.drawn.config;
  auto store = context_.known.machine(config.state_machine)->make(config.machine_options, 1);
  if (context_.drawn.first_release)
    store = with_orders(std::move(store), {.is_later = true});
  context_.checks->expected().copy_without_sessions(*store);
  builder<schema::Reply> list;
  store->query(
    std::vector<std::string_view>{redis::for_gateways::select, std::to_string(database), "LRANGE", "queue:jobs", "0", "-1"},
    reply{*list}, {});
  auto left = reply_text(list->asReader());
  for (auto& job : acknowledged_)
    if (!replies_.contains(fmt::format(R"(["queue:jobs" "{}"])", job)) && left.find('"' + job + '"') == left.npos)
      return context_.checks->fail("no job lost", fmt::format("{} has reached no worker, and is not in the list: {}", job, left));
}

} // namespace synod::simulation

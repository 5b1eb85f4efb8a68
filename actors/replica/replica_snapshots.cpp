// Snapshots: taken here, fetched from another replica, given to one.
#include "synod/actors/replica/replica.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

/// Longer than this nothing should wait for a snapshot.
constexpr std::chrono::milliseconds long_stop{20};

} // namespace

/// `then` is called when the work is done or has failed.
void replica::submit(disk_work x, std::function<void(const caf::error&)> then) {
  auto self = then ? caf::actor_cast<caf::actor>(this) : nullptr;
  environment_->files().submit(x.lane, std::move(x.run), {self, std::move(then)});
}

/// Begins a snapshot when it is time for one, and goes on with the one under way.
void replica::take_snapshot() {
  auto now = clock().now();
  snapshots_.let_go(now);
  if (snapshots_.due(slot_out(), now))
    snapshots_.begin(std::make_unique<state_snapshot>(execution_->state(), options_.snapshots.whose,
                                                      std::max<uint64_t>(1, environment_->random())));
  if (snapshots_.exceeds()) {
    environment_->log().warn("replica: a snapshot is given up: the disk takes it more slowly than the state changes");
    snapshots_.give_up(now);
  }
  if (auto work = snapshots_.next_work())
    submit(std::move(*work), [this](auto& failure) {
      if (auto problem = snapshots_.done(failure, clock().now()); !problem.empty())
        environment_->log().error("replica: {}", problem);
      tell_durable();
      take_snapshot();
    });
  auto stop = std::chrono::duration_cast<std::chrono::microseconds>(clock().now() - now);
  snapshots_.note_stop(stop);
  if (stop > long_stop)
    environment_->log().warn("replica: commands waited for {} ms while a part of a snapshot was made", stop.count() / 1000);
}

/// What was decided behind the snapshot that is fetched; behind that which was fetched, until this replica is level. 0: nothing
/// in particular.
slot_number replica::needs_from() {
  copy_.look(slot_out(), target());
  return copy_.slot_out() != 0 ? copy_.slot_out() : copy_.catching_up() ? slot_out() : 0;
}

/// Acceptors collect what enough replicas hold durably (section 4.2), but for what this one is about to need.
void replica::tell_durable() {
  auto now = clock().now();
  auto below = snapshots_.durable_below();
  auto keep_from = needs_from();
  if (told_durable_ == std::pair{below, copy_.slot_out()} && !tell_durable_.due(now))
    return;
  tell_durable_.tried(now);
  told_durable_ = {below, copy_.slot_out()};
  builder<schema::Durable> durable;
  durable->setNode(options_.node);
  if (!execution_->members().empty())
    write(execution_->members(), durable->initConfigurations());
  if (auto* latest = snapshots_.latest())
    durable->setLatest(latest->slot_out);
  durable->setBelow(below);
  durable->setKeepFrom(keep_from);
  auto told = durable.finish();
  for (auto& to : acceptors_)
    send(to.handle, told);
  if (node_)
    send(node_, told);
}

// -- given to another one -----------------------------------------------------

void replica::on_ask_snapshot(const message<schema::AskSnapshot>& asked) {
  auto& from = current_sender();
  if (!from)
    return;
  auto* latest = snapshots_.latest();
  if (slot_out() > asked->getAbove() && (!latest || latest->slot_out <= asked->getAbove()))
    snapshots_.want(asked->getAbove() + 1); // It knows of nothing else to go on from.
  if (auto work = serving_.on_ask(from, *asked, snapshots_, clock().now()))
    submit(std::move(*work),
           [this, from](auto& failure) { send(caf::actor_cast<replica_actor>(from), serving_.done(from, failure)); });
  else if (!serving_.waits(from))
    send(caf::actor_cast<replica_actor>(from), serving_.nothing());
}

// -- fetched ------------------------------------------------------------------

/// Asks for the next piece of a snapshot, if what is missing here was collected.
void replica::fetch_snapshot() {
  if (catch_up_.needs_snapshot(slot_out()))
    copy_.want(slot_out());
  else if (copy_.wanted())
    copy_.give_up();
  if (auto work = copy_.discard())
    submit(std::move(*work));
  if (copy_.is_missing(clock().now()))
    environment_->log().error("replica: what it lacks, from slot {} on, {}, and no other replica gives a snapshot", slot_out(),
                              catch_up_.is_stranded() ? "too few acceptors are reached to tell" : "was collected");
  auto leading = active_ ? std::optional{active_->leader} : std::nullopt;
  auto question = copy_.to_ask(replicas_.nodes(), leading, clock().now());
  if (!question)
    return;
  builder<schema::AskSnapshot> ask;
  ask->setAbove(question->above);
  ask->setToken(question->token);
  ask->setOffset(question->offset);
  send(replicas_.handle_of(question->replica), ask.finish());
}

void replica::on_snapshot_chunk(const message<schema::SnapshotChunk>& chunk) {
  auto fresh = !copy_.under_way();
  if (auto work = copy_.on_chunk(*chunk))
    submit(std::move(*work), [this](auto& failure) { on_copied(failure); });
  if (fresh && copy_.under_way()) {
    environment_->log().info("replica: fetches a snapshot of {} bytes from node {}, up to slot {}", copy_.bytes(),
                             chunk->getNode(), copy_.slot_out());
    tell_durable();
  }
}

void replica::on_copied(const caf::error& failure) {
  using outcome = snapshot_copy::outcome;
  switch (copy_.done(failure, clock().now())) {
    case outcome::goes_on:
      return fetch_snapshot();
    case outcome::complete:
      return submit(copy_.restore(options_.fresh_state()), [this](auto& why) { on_copied(why); });
    case outcome::restored:
      return install(copy_.take());
    case outcome::failed:
      environment_->log().warn("replica: a snapshot that was fetched cannot be used: {}", copy_.problem());
  }
}

/// Goes on from a state that was fetched.
void replica::install(snapshot_copy::restored x) {
  auto now = clock().now();
  snapshots_.add(x.what);
  if (x.state.slot_out <= slot_out())
    return dispose(std::move(x.state));
  environment_->log().info("replica: goes on from a snapshot of slot {}, {} slots ahead", x.state.slot_out,
                           x.state.slot_out - slot_out());
  snapshots_.give_up(now); // It is of the state that goes.
  copy_.installed();
  dispose(execution_->install(std::move(x.state)));
  decisions_.skip_to(slot_out());
  proposer_.jump_to(slot_out());
  log_clock_.saw(execution_->state().log_time, now);
  look_at_configuration();
  resend_requests();
  perform_decided();
  serve_reads();
  schedule_expiry();
  tell_durable();
  ask(catch_up_.on_progress(slot_out(), target(), reached_, now));
}

/// A large state takes its time to go.
void replica::dispose(replicated_state x) {
  auto moved = std::make_shared<std::optional<replicated_state>>(std::move(x));
  submit({disk::lane::bulk, [moved]() -> caf::error {
            moved->reset();
            return caf::none;
          }});
}

} // namespace synod

#include "synod/actors/simulation/world/trace.hpp"

#include "synod/actors/records/message_facts.hpp"
#include "synod/messages/position.hpp"

#include <functional>

namespace synod::simulation {

void trace::write(duration now, std::string text) {
  auto us = std::chrono::duration_cast<std::chrono::microseconds>(now).count();
  auto line = fmt::format("{:>4}.{:06} {}", us / 1'000'000, us % 1'000'000, text);
  if (file_)
    std::fprintf(file_, "%s\n", line.c_str()); // The owner of the file checks for errors.
  last_.push_back(std::move(line));
  if (last_.size() > kept_lines)
    last_.pop_front();
}

namespace {

std::string describe(schema::Request::Reader request) {
  if (request.isOpen())
    return fmt::format("open, number {}", request.getOpen().getNumber());
  if (request.isConfiguration())
    return fmt::format("configuration {}", request.getConfiguration().getNumber());
  auto commands = request.getCommands();
  auto count = commands.getOperations().getCount();
  return fmt::format("session {} cid {}{}", commands.getSession(), commands.getFirstCid(),
                     count > 1 ? fmt::format("..{}", commands.getFirstCid() + count - 1) : std::string{});
}

} // namespace

std::string describe(schema::Batch::Reader value) {
  auto requests = value.getRequests();
  if (requests.size() == 0 && value.getTime() == 0)
    return "no-op";
  auto text = fmt::format("#{:04x}", fingerprint(value) & 0xffff);
  constexpr unsigned max_shown = 2;
  for (unsigned i = 0; i < requests.size() && i < max_shown; ++i)
    text += (i == 0 ? ": " : ", ") + describe(requests[i]);
  return text
         + (requests.size() > max_shown ? fmt::format(" and {} more", requests.size() - max_shown)
            : requests.size() == 0      ? ": time only"
                                        : "");
}

std::string describe(schema::Pvalue::Reader pvalue) {
  return fmt::format("<{},{},{}>", to_string(ballot_of(pvalue.getBallot())), pvalue.getSlot(), describe(pvalue.getValue()));
}

namespace {

std::string describe(schema::P1b::Reader p1b) {
  return fmt::format("p1b ballot {}: {} pvalues from slot {}{}, decided below {}, kept from {}",
                     to_string(ballot_of(p1b.getBallot())), p1b.getPvalues().size(), p1b.getFirstSlot(),
                     p1b.getNextSlot() ? fmt::format(", more from {}", p1b.getNextSlot()) : std::string{}, p1b.getDecidedBelow(),
                     p1b.getFirstKept());
}

std::string describe(schema::P2b::Reader p2b) {
  std::string slots;
  for (auto slot : p2b.getSlots())
    slots += fmt::format(" {}", slot);
  return fmt::format("p2b ballot {} slots{}{}", to_string(ballot_of(p2b.getBallot())), slots.empty() ? " none" : slots,
                     p2b.getFull() ? ", full" : "");
}

std::string describe(schema::Learned::Reader learned) {
  return fmt::format("learned: slots {} up to {}, {} with values, decided below {}, kept from {}", learned.getFirstSlot(),
                     learned.getNextSlot(), learned.getPvalues().size(), learned.getDecidedBelow(), learned.getFirstKept());
}

std::string describe(schema::SnapshotChunk::Reader chunk) {
  if (chunk.getToken() == 0)
    return "snapshot: none suitable, or the replica is busy";
  return fmt::format("snapshot {:016x} of slot {}: {} bytes at {} of {}", chunk.getToken(), chunk.getSlotOut(),
                     chunk.getBytes().size(), chunk.getOffset(), chunk.getFileBytes());
}

/// If the element at `index` has schema S, stores the result of `use` in `text` and returns true.
template <class S, class Use>
bool with(const caf::message& content, size_t index, Use use, std::string& text) {
  if (index >= content.size() || !content.match_element<message<S>>(index))
    return false;
  text = use(*content.get_as<message<S>>(index));
  return true;
}

} // namespace

std::string describe(const caf::message& content) {
  std::string text;
  auto is = [&]<class S>(std::type_identity<S>, auto use) { return with<S>(content, 0, use, text); };
  using namespace schema;
  if (is(std::type_identity<P1a>{},
         [](P1a::Reader p1a) {
           return fmt::format("p1a ballot {} from slot {}{}", to_string(ballot_of(p1a.getBallot())), p1a.getFirstSlot(),
                              p1a.getEndSlot() ? fmt::format(" up to {}", p1a.getEndSlot()) : std::string{});
         })
      || is(std::type_identity<P1b>{}, [](P1b::Reader p1b) { return describe(p1b); })
      || is(std::type_identity<P2b>{}, [](P2b::Reader p2b) { return describe(p2b); })
      || is(std::type_identity<Learned>{}, [](Learned::Reader learned) { return describe(learned); })
      || is(std::type_identity<Learn>{},
            [](Learn::Reader request) {
              return fmt::format("learn from slot {}{}", request.getFirstSlot(), request.getWithValues() ? ", values too" : "");
            })
      || is(std::type_identity<Durable>{},
            [](Durable::Reader report) {
              return fmt::format("durable below {}{}", report.getBelow(),
                                 report.getKeepFrom() ? fmt::format(", keep from {}", report.getKeepFrom()) : std::string{});
            })
      || is(std::type_identity<AskSnapshot>{},
            [](AskSnapshot::Reader request) {
              return fmt::format("request snapshot above slot {}: {:016x} at {}", request.getAbove(), request.getToken(),
                                 request.getOffset());
            })
      || is(std::type_identity<SnapshotChunk>{}, [](SnapshotChunk::Reader chunk) { return describe(chunk); })
      || is(std::type_identity<DecideAgain>{},
            [](DecideAgain::Reader request) {
              return fmt::format("decide again slots {} up to {}", request.getFirstSlot(), request.getEndSlot());
            })
      || is(std::type_identity<Leading>{},
            [](Leading::Reader heartbeat) {
              return fmt::format("leading ballot {}, decided below {}, free from {}, cluster time {}",
                                 to_string(ballot_of(heartbeat.getBallot())), heartbeat.getDecidedBelow(),
                                 heartbeat.getFreeSlot(), heartbeat.getClusterTime().getAtLeast());
            })
      || is(std::type_identity<Received>{},
            [](Received::Reader ack) { return fmt::format("received ack offset {}", ack.getAckOffset()); })
      || is(std::type_identity<Performed>{},
            [](Performed::Reader report) { return fmt::format("performed below {}", report.getBelow()); })
      || is(std::type_identity<Raise>{},
            [](Raise::Reader raise) { return "raise to version " + to_string(cluster_version::of(raise)); })
      || is(std::type_identity<Compare>{},
            [](Compare::Reader request) { return fmt::format("compare states above slot {}", request.getAbove()); })
      || is(std::type_identity<StateDigest>{},
            [](StateDigest::Reader report) {
              return fmt::format("digest below slot {}: {:016x}", report.getSlotOut(), report.getDigest());
            })
      || is(std::type_identity<HigherBallot>{},
            [](HigherBallot::Reader notice) { return fmt::format("higher ballot {}", to_string(ballot_of(notice.getBallot()))); })
      || is(std::type_identity<Request>{}, [](Request::Reader request) { return "request " + describe(request); })
      || is(std::type_identity<Query>{},
            [](Query::Reader query) { return fmt::format("{} {}", query.getIsProbe() ? "probe" : "query", query.getNumber()); })
      || is(std::type_identity<Opened>{},
            [](Opened::Reader opened) {
              return fmt::format("opened number {}: {}", opened.getNumber(),
                                 opened.isSession() ? fmt::format("session {}", opened.getSession()) : std::string{"no"});
            })
      || is(std::type_identity<QueryReplies>{},
            [](QueryReplies::Reader replies) {
              return fmt::format("answers to query {}: {}{}", replies.getNumber(), replies.getReplyCount(),
                                 replies.getRefused() ? ", refused" : "");
            })
      || is(std::type_identity<Subscribe>{},
            [](Subscribe::Reader request) { return "subscribe after " + to_string(position::of(request.getAfter())); })
      || is(std::type_identity<Notifications>{},
            [](Notifications::Reader sent) {
              return fmt::format("notifications: {} bytes up to {} {}", sent.getPacked().size(),
                                 to_string(position::of(sent.getNext())), sent.getReason().cStr());
            })
      || is(std::type_identity<AskHighest>{},
            [](AskHighest::Reader request) { return fmt::format("request highest slot, round {}", request.getRound()); })
      || is(
        std::type_identity<Highest>{},
        [](Highest::Reader highest) { return fmt::format("highest round {}: slot {}", highest.getRound(), highest.getSlot()); })
      || is(std::type_identity<AskLease>{},
            [](AskLease::Reader request) {
              return fmt::format("{} lease under ballot {}", request.getReleases() ? "gives up its" : "asks for a",
                                 to_string(ballot_of(request.getBallot())));
            })
      || is(std::type_identity<Lease>{},
            [](Lease::Reader lease) {
              auto waits = ballot_of(lease.getWaitingBallot());
              return fmt::format("lease under ballot {}{}", to_string(ballot_of(lease.getBallot())),
                                 waits != ballot{} ? fmt::format(": refused, ballot {} is waiting", to_string(waits))
                                                   : std::string{});
            })
      || is(std::type_identity<Leased>{},
            [](Leased::Reader lease) {
              return lease.getUntil() > 0
                       ? fmt::format("leased until {} ms: free from {}, configuration {}", lease.getUntil() / 1'000'000,
                                     lease.getFreeSlot(), lease.getConfiguration())
                       : std::string{"not leased"};
            })
      || is(std::type_identity<Hello>{},
            [](Hello::Reader hello) {
              return hello.getRefusal().size() > 0 ? fmt::format("hello, refuses: {}", hello.getRefusal().cStr())
                                                   : fmt::format("hello{}", hello.getAccepts() ? ", accepts" : "");
            })
      || is(std::type_identity<RoleStatus>{}, [](RoleStatus::Reader) { return std::string{"reply to status"}; })
      || is(std::type_identity<NodeStatus>{}, [](NodeStatus::Reader) { return std::string{"status of the node"}; })
      || is(std::type_identity<Health>{},
            [](Health::Reader health) {
              return fmt::format("health: {}", health.getNoWrites().size() > 0 ? health.getNoWrites().cStr() : "ready");
            })
      || is(std::type_identity<Ping>{},
            [](Ping::Reader ping) {
              return fmt::format("ping ballot {}{}", to_string(ballot_of(ping.getBallot())),
                                 ping.getRequestsElection() ? ", asks the receiver to lead" : "");
            })
      || is(std::type_identity<Pong>{},
            [](Pong::Reader pong) {
              return fmt::format("pong ballot {}{}{}", to_string(ballot_of(pong.getBallot())), pong.getActive() ? ", active" : "",
                                 pong.getHasLeaderContact() ? ", in contact with the leader" : "");
            })
      || is(std::type_identity<CommandReplies>{}, [](CommandReplies::Reader replies) {
           return fmt::format("responses session {} cid {}: {}{}{}", replies.getSession(), replies.getFirstCid(),
                              replies.getReplyCount(), replies.getSessionEnded() ? ", session ended" : "",
                              replies.getRefused() ? ", refused" : "");
         }))
    return text;
  if (content.match_elements<peer>())
    return fmt::format("peer: {} of node {} is {}", content.get_as<peer>(0).role, content.get_as<peer>(0).node,
                       content.get_as<peer>(0).handle ? "connected" : "disconnected");
  if (content.size() == 0 || !content.match_element<caf::atom_value>(0)) {
    text = caf::to_string(content);
    return text.find("<unprintable>") == text.npos ? text : records::facts_of(content).kind;
  }
  auto named = caf::to_string(content.get_as<caf::atom_value>(0));
  auto name = named.size() > 2 && named.front() == '\'' ? named.substr(1, named.size() - 2) : named;
  if (with<Pvalue>(
        content, 1, [](Pvalue::Reader pvalue) { return describe(pvalue); }, text)
      || with<Request>(
        content, 1, [](Request::Reader request) { return describe(request); }, text))
    return name + " " + text;
  return name;
}

} // namespace synod::simulation

#include "synod/actors/replica/singletons/singleton_table.hpp"

#include "synod/actors/role/machine/command_table.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

singleton_table::entry singleton_table::entry_of(std::string_view name) const {
  auto found = all_.find(name);
  return found == all_.end() ? entry{} : found->second;
}

bool singleton_table::is_current(std::string_view name, std::string_view token) const {
  auto found = entry_of(name);
  return found.ttl_ms > 0 && reserved::number_in(token) == found.token;
}

void singleton_table::apply(arguments command, reply result) {
  if (command[0] == reserved::acquire && command.size() == 6)
    return acquire(command, result);
  if ((command[0] != reserved::renew && command[0] != reserved::release) || command.size() != 3)
    return query(command, result);
  if (!is_current(command[1], command[2]))
    return result.integer(0);
  auto& held = all_.find(command[1])->second;
  if (command[0] == reserved::renew)
    ++held.renewals;
  else
    held.ttl_ms = 0;
  result.integer(1);
}

void singleton_table::acquire(arguments command, reply result) {
  auto name = command[1];
  auto token = reserved::number_in(command[4]).value_or(0), ttl_ms = reserved::number_in(command[5]).value_or(0);
  if (name.size() > reserved::max_singleton_name_bytes || ttl_ms == 0)
    return result.error("ERR the singleton's name or ttl is invalid");
  if (all_.size() >= reserved::max_singletons && !all_.contains(name))
    return result.error(fmt::format("ERR the cluster has {} singletons already", all_.size()));
  auto before = entry_of(name);
  auto succeeds =
    reserved::number_in(command[2]) == before.token && reserved::number_in(command[3]) == before.renewals && token > before.token;
  if (succeeds)
    all_[std::string{name}] = {token, 0, ttl_ms};
  result.integer(succeeds);
}

void singleton_table::query(arguments command, reply result) const {
  if (command[0] != reserved::holder || command.size() != 2)
    return result.error(unknown_command_error(command[0]) + ", or a wrong number of arguments");
  auto found = entry_of(command[1]);
  result.array(3);
  result.element(0).integer(found.token);
  result.element(1).integer(found.renewals);
  result.element(2).integer(found.ttl_ms);
}

uint64_t singleton_table::digest() const {
  uint64_t sum = 0;
  for (auto& [name, held] : all_)
    sum = hash_for_digest(fmt::format("{} {} {} {}", held.token, held.renewals, held.ttl_ms, name), sum);
  return sum;
}

void singleton_table::write(schema::SnapshotHead::Builder to) const {
  auto list = to.initSingletons(static_cast<unsigned>(all_.size()));
  unsigned i = 0;
  for (auto& [name, held] : all_) {
    list[i].setName(as_data(name));
    list[i].setToken(held.token);
    list[i].setRenewals(held.renewals);
    list[i++].setTtlMs(held.ttl_ms);
  }
}

void singleton_table::restore(schema::SnapshotHead::Reader from) {
  all_.clear();
  for (auto stored : from.getSingletons())
    all_[std::string{view(stored.getName())}] = {stored.getToken(), stored.getRenewals(), stored.getTtlMs()};
}

} // namespace synod

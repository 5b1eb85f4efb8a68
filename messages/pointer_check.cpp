#include "synod/messages/pointer_check.hpp"

#include "synod/messages/operations.hpp"

#include <capnp/dynamic.h>

#include <array>
#include <atomic>
#include <map>
#include <mutex>
#include <vector>

namespace synod {

namespace {

/// The pointers of a struct or a group.
struct read_plan {
  enum class action : uint8_t { text, data, group, one_struct, structs, other_list };

  struct step {
    action what;
    uint16_t union_member;  // `NO_DISCRIMINANT` outside of the union
    uint32_t pointer;       // its index
    const read_plan* inner; // of the group or of the structs
    capnp::Type type;
  };

  uint64_t id = 0; // of the schema
  bool is_operations = false;
  uint16_t union_members = 0;
  uint32_t union_offset = 0; // in bytes
  std::vector<step> steps{};
};

using read_plans = std::map<uint64_t, read_plan>; // by id

/// A recursive schema gets the plan that is still being built.
const read_plan& add_plan(const capnp::StructSchema& of, read_plans& all) {
  using enum read_plan::action;
  auto [position, is_new] = all.try_emplace(of.getProto().getId());
  auto& plan = position->second;
  if (!is_new)
    return plan;
  plan.id = position->first;
  plan.is_operations = of == capnp::Schema::from<schema::Operations>();
  plan.union_members = of.getProto().getStruct().getDiscriminantCount();
  plan.union_offset = of.getProto().getStruct().getDiscriminantOffset() * sizeof(uint16_t);
  for (auto field : of.getFields()) {
    auto type = field.getType();
    auto described = field.getProto();
    auto add = [&](read_plan::action what, const read_plan* inner = nullptr) {
      plan.steps.push_back(
        {what, described.getDiscriminantValue(), what == group ? 0 : described.getSlot().getOffset(), inner, type});
    };
    if (type.isText() || type.isData())
      add(type.isText() ? text : data);
    else if (type.isStruct())
      add(described.isGroup() ? group : one_struct, &add_plan(type.asStruct(), all));
    else if (type.isList() && type.asList().getElementType().isStruct())
      add(structs, &add_plan(type.asList().getStructElementType(), all));
    else if (type.isList())
      add(other_list);
  }
  return plan;
}

/// The plans are never freed, because a node may still run while the process exits.
const read_plan& plan_of(const capnp::StructSchema& of) {
  static auto* const all = new std::pair<std::mutex, read_plans>;
  static constinit std::array<std::atomic<const read_plan*>, 512> recent{}; // Saves the lock.
  auto id = of.getProto().getId();
  auto& cached = recent[id % recent.size()];
  if (auto* known = cached.load(); known && known->id == id)
    return *known;
  const std::scoped_lock guard{all->first};
  return *(cached = &add_plan(of, all->second));
}

void read_elements(capnp::DynamicList::Reader list) {
  auto type = list.getSchema().getElementType();
  if (!type.isText() && !type.isData() && !type.isList() && !type.isStruct())
    return;
  for (auto element : list)
    if (type.isList())
      read_elements(element.as<capnp::DynamicList>());
    else if (type.isStruct())
      read_all_pointers(element.as<capnp::DynamicStruct>().as<capnp::AnyStruct>(), type.asStruct());
}

capnp::List<capnp::AnyStruct>::Reader as_structs(capnp::DynamicList::Reader list) {
  return list.as<capnp::AnyList>().as<capnp::List<capnp::AnyStruct>>();
}

void follow_plan(capnp::AnyStruct::Reader value, const read_plan& plan) {
  using enum read_plan::action;
  if (plan.is_operations) {
    KJ_REQUIRE(is_sound(value.as<schema::Operations>()), "operations that cannot be read");
    return;
  }
  uint16_t member = 0;
  if (auto numbers = value.getDataSection(); plan.union_members > 0 && plan.union_offset + sizeof member <= numbers.size()) {
    member = static_cast<uint16_t>(numbers[plan.union_offset] | numbers[plan.union_offset + 1] << 8);
    KJ_REQUIRE(member < plan.union_members, "a member of a union that is not known");
  }
  auto pointers = value.getPointerSection();
  for (auto& step : plan.steps) {
    if (step.union_member != member && step.union_member != capnp::schema::Field::NO_DISCRIMINANT)
      continue;
    if (step.what == group)
      follow_plan(value, *step.inner);
    if (step.what == group || step.pointer >= pointers.size() || pointers[step.pointer].isNull())
      continue;
    auto pointer = pointers[step.pointer];
    if (step.what == text)
      pointer.getAs<capnp::Text>();
    else if (step.what == data)
      pointer.getAs<capnp::Data>();
    else if (step.what == one_struct)
      follow_plan(pointer.getAs<capnp::AnyStruct>(), *step.inner);
    else if (step.what == other_list)
      read_elements(pointer.getAs<capnp::DynamicList>(step.type.asList()));
    else
      for (auto element : as_structs(pointer.getAs<capnp::DynamicList>(step.type.asList())))
        follow_plan(element, *step.inner);
  }
}

} // namespace

void read_all_pointers(capnp::AnyStruct::Reader value, const capnp::StructSchema& schema) {
  follow_plan(value, plan_of(schema));
}

} // namespace synod

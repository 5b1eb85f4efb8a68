#include "synod/messages/reminder.hpp"

#include "synod/messages/batch.hpp"

namespace synod {

message<schema::Reminder> reminder_of(const message<schema::Pvalue>& pvalue, uint32_t copy) {
  builder<schema::Reminder> reminder;
  reminder->setCopy(copy);
  auto name = reminder->initPvalue();
  write(ballot_of(pvalue->getBallot()), name.initBallot());
  name.setSlot(pvalue->getSlot());
  name.setConfiguration(pvalue->getConfiguration());
  name.setBytes(static_cast<uint32_t>(pvalue.size_bytes()));
  name.setChangesMembers(is_membership_change(pvalue->getValue()));
  return reminder.finish();
}

message<schema::Reminder> reminder_of(const message<schema::P1a>& p1a, uint32_t copy) {
  builder<schema::Reminder> reminder;
  reminder->setCopy(copy);
  reminder->setP1a(*p1a);
  return reminder.finish();
}

message<schema::Reminder> reminder_of(const message<schema::Request>& request, uint32_t copy) {
  builder<schema::Reminder> reminder;
  reminder->setCopy(copy);
  auto name = reminder->initRequest();
  name.setBytes(static_cast<uint32_t>(request.size_bytes()));
  if (request->isOpen()) {
    name.setNumber(request->getOpen().getNumber());
  } else {
    name.setNumber(request->getCommands().getSession());
    name.setFirstCid(request->getCommands().getFirstCid());
    name.setCount(request->getCommands().getOperations().getCount());
  }
  return reminder.finish();
}

message<schema::Resend> resend_for(schema::Reminder::Reader reminder, node_id node) {
  builder<schema::Resend> resend;
  resend->setNode(node);
  resend->setReminder(reminder);
  return resend.finish();
}

} // namespace synod

#include "synod/apps/library/process/built_in.hpp"

#include "synod/actors/acceptor/acceptor_role.hpp"
#include "synod/actors/leader/leader_role.hpp"
#include "synod/actors/replica/replica_role.hpp"

namespace synod {

registry built_in() {
  registry all;
  all.add(replica_role());
  all.add(leader_role());
  all.add(acceptor_role());
  return all;
}

} // namespace synod

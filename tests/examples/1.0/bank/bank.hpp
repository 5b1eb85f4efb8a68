// A state machine as a class, and its roles.
#pragma once

#include <synod/synod.hpp>

namespace bank {

/// Registers the state machine "bank", whose accounts never go below zero.
void add_machine(synod::registry& known);
/// Registers the role "auditor".
void add_auditor(synod::registry& known);
/// Registers the roles "head-office" and "branch", and the actor type "clerk".
void add_offices(synod::registry& known);
/// Registers the role "payer".
void add_payer(synod::registry& known);

} // namespace bank

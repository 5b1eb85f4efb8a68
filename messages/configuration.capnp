# Cluster membership.
@0x9d3c61e8b07fa254;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("synod::schema");

struct Configuration {
  # The nodes that serve a range of slots. A configuration decided in slot s applies from slot s + WINDOW.
  number @0 :UInt64;         # 0 for the initial configuration; increases by 1 with each change
  nodes @1 :List(Node);
  struct Node {
    id @0 :UInt32;           # never reused
    name @1 :Text;
    host @2 :Text;           # address for connections from other nodes
    port @3 :UInt16;
    roles @4 :List(Text);
    since @5 :UInt64;        # number of the configuration that added the node
  }
  removed @2 :List(UInt32);  # ids of the latest former members, oldest first
}

struct Configurations {
  # The latest configurations, in ascending order.
  list @0 :List(Entry);
  struct Entry {
    firstSlot @0 :UInt64;    # the configuration applies from this slot
    configuration @1 :Configuration;
  }
}

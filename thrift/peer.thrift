// The calls between the coordinators of one cell, on the peer port. Numbers of fields are never reused. A new
// field is optional.
namespace cpp vow.wire.peer

// What became of a frame. A frame that was not taken is lost: Raft sends again what matters.
enum Verdict {
  taken = 1,
  wrong_receiver = 2,  // this address belongs to another node than the sender believes
  wrong_cell = 3,      // this node is a member of another cell
  damaged = 4,         // bytes changed or were cut on the way
  not_ready = 5,       // this node is starting or stopping, has too much to do, or does not know yet whether
                       // the sender is who it says
  duplicate = 6,       // another process has the sender's id, and this node takes that one for the member
}

struct Delivered {
  1: Verdict verdict,
  2: i64 node,  // who received it
  3: optional i64 process,  // of the process that received it, drawn at each start
  4: optional string other,  // duplicate: the peer address of the other process
}

// A cell, as its members know it.
struct Cell {
  1: i32 cell,
  2: i32 incarnation,
  3: map<i64, string> members,  // node ids, with their peer addresses
}

// What a node answers, before and after it has a cell. What follows: coordinator/cluster/discovery/discovery.h.
struct DiscoveryAnswer {
  1: i64 node,
  2: i64 process,            // drawn at each start
  3: set<string> initial,    // the addresses of the first members, as configured there
  4: map<string, i64> seen,  // which node answered it last at which address
  5: optional Cell formed,   // set: it has a cell
}

service Peer {
  // Raft's messages, many at once, in the form of coordinator/cluster/peers/codec.h.
  Delivered deliver(1: binary frame),
  DiscoveryAnswer discover(),
}

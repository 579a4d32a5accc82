// RPCs between the members of a cluster, on the peer port. Field numbers are never reused, and new fields
// must be optional.
namespace cpp vow.wire.peer

// The result of delivering a frame. A frame that is not accepted is dropped; Raft retransmits as needed.
enum Verdict {
  accepted = 1,
  wrong_receiver = 2,  // the address belongs to a different node
  wrong_cluster = 3,      // the receiver belongs to another cluster
  corrupt = 4,         // the frame is corrupt or truncated
  not_ready = 5,       // the receiver is starting, stopping or overloaded, or has not verified the sender yet
  duplicate = 6,       // the receiver accepts another process with the sender's id
  removed = 7,         // the replicated state lists the sender as a removed member
}

struct DeliverResponse {
  1: Verdict verdict,
  2: i64 node,  // the receiver's id
  3: optional i64 process_id,  // the receiver's process id, random per start
  4: optional string other_address,  // for `duplicate`: the peer address of the accepted process
}

// A cluster's identity and membership.
struct Cluster {
  1: i32 cluster_id,
  2: i32 incarnation,
  3: map<i64, string> members,  // peer addresses by node id
  4: i32 version = 1,           // the cluster version; 0.1.0 omits it
}

// See coordinator/cluster/discovery/discovery.h for the protocol.
struct DiscoveryResponse {
  1: i64 node,
  2: i64 process_id,            // random per start
  3: set<string> initial,    // the node's cluster.initial
  4: map<string, i64> view,  // the node id that last responded at each address
  5: optional Cluster formed,   // set if the node belongs to a cluster
  6: string leader,             // the peer address of that cluster's leader, if known
  7: i32 supported_version = 1,  // the highest cluster version that an empty node supports; 0.1.0 omits it
}

// An empty node's request to become a member.
struct JoinRequest {
  1: i64 node,
  2: string address,  // the node's peer address
}

struct JoinResponse {
  1: string blocked_on,  // the reason why the node was not admitted, or empty
}

service Peer {
  // Delivers a batch of Raft messages, encoded as in coordinator/cluster/peers/codec.h.
  DeliverResponse deliver(1: binary request),
  DiscoveryResponse discover(),
  JoinResponse join(1: JoinRequest request),
}

vow_library(raft
  SOURCES admission.cc configuration.cc election.cc follower.cc leader.cc log.cc membership.cc message.cc output.cc progress.cc
          raft.cc reads.cc
  DEPENDS base)

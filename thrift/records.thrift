// The records that a coordinator stores: replicated commands, the state in snapshots, and history entries.
// They are encoded with Thrift's compact protocol. docs/internals/formats/{commands,state,history}.md describe the framing.
//
// Encoding
// - Fields are written in the order of their ids. A field that is neither required nor optional is omitted if it
//   is zero, false or empty, and is read as that value if it is absent. Equal values therefore have equal bytes.
// - i32 and i64 hold unsigned values, cast to the signed type. Times are milliseconds since the Unix epoch.
// - A reader rejects unknown fields, unknown enum values and missing required fields. A replica that skipped part
//   of a command would diverge from the others.
//
// Evolution
// - Never reuse or renumber a field id or an enum value, and never change the type of a field.
// - A new field is not required, and its absence means the previous behavior. New readers then accept old
//   records, and old readers accept new records that do not use the field.
// - A new command, field or enum value in a command or snapshot needs a new cluster version
//   (docs/internals/formats/commands.md). Note the version in its comment. The leader must not use it before an operator has
//   finalized that version (raft::Configuration::version).
//
// records.py turns each struct into a function that takes the fields in the order of their ids;
// coordinator/state/machine/record_fields.h passes the members of the C++ types to those functions.

/**
 * A transaction id in 32 bytes, little-endian: cluster id (4), epoch (4), term (4), timeout in seconds (4),
 * begin time (8), session (4), sequence number (4). Bit 27 of the session marks a registered transaction.
 */
typedef binary Xid

/** 1 to 10 characters of a-z, 0-9, _ and -. */
typedef string BranchName

/** The first byte of a command. The struct of the same name follows, except for decide. */
enum CommandKind {
  /** A fixed-width core, followed by a DecideExtension. */
  decide = 1,
  finish = 2,
  advance_time = 3,
  force_branch = 4,
  bootstrap = 5,
  update_member = 6,
  reset_time = 7,
  complete_step = 8,
  compensate_step = 9,
  abort_saga = 10,
  administer_saga = 11,
  add_step = 12,
  close_saga = 13,
  open_lease = 14,
  end_lease = 15,
  acquire_lock = 16,
  release_lock = 17,
  revoke_lock = 18,
  /** Followed by a Grant. */
  set_grant = 19,
  remove_grant = 20,
  /** Followed by a Token. */
  add_token = 21,
  revoke_token = 22,
  begin_epoch = 23,
  force_outcome = 24,
  finish_recovery = 25,
  declare_members = 26,
  remove_member = 27,
  fire_timer = 28,
  signal_saga = 29,
  expire_keys = 30,
  open_registered = 31,
  register_branch = 32,
  update_branch = 33,
  conclude = 34,
  release_rows = 35,
  force_registered = 36,
  /** Followed by a Placement. */
  set_placement = 37,
  record_backup = 38,
  /** Version 2. Followed by a RememberedResource. */
  remember_resource = 39,
  /** Version 2. */
  forget_resource = 40,
}

/** The first byte of a snapshot chunk. Structs of the given type follow until the chunk ends. */
enum ChunkKind {
  /** Exactly one SnapshotHeader. */
  header = 1,
  /** Decision */
  decisions = 2,
  /** CommitBitmap */
  commit_bitmaps = 3,
  /** Saga */
  sagas = 4,
  /** Lease */
  leases = 5,
  /** LockRequest */
  lock_requests = 6,
  /** ForceBranch, each after the Decision of its transaction. */
  forced_branches = 7,
  /** Grant */
  grants = 8,
  /** Token */
  tokens = 9,
  /** ForceOutcome */
  forced_outcomes = 10,
  /** SagaKey */
  saga_keys = 11,
  /** RegisteredTransaction */
  registered = 12,
  /** RegisteredBranch, each after its RegisteredTransaction, in registration order. */
  registered_branches = 13,
  /** FinishedTransaction */
  finished = 14,
  /** Version 2. RememberedResource */
  remembered_resources = 15,
}

/** Sets the identity of the cluster. Only the first one takes effect. */
struct Bootstrap {
  1: i32 cluster_id,
  2: i32 incarnation,
}

/** Sets the advertised addresses and the name of a member. An unknown address is empty. */
struct UpdateMember {
  1: i64 node_id,
  2: string peer_address,
  3: string client_address,
  4: string http_address,
  /** For display; node.name in the member's configuration. */
  5: string name,
  40: string seata_address,
  41: string seata_metadata_address,
}

/** Sets the peer addresses that should be members. */
struct DeclareMembers {
  1: list<string> voters,
  2: list<string> standbys,
}

/** The role of this cluster among several. As a command, it is ignored if it changes the home after the first epoch. */
struct Placement {
  /** 0 if this cluster is its own home. */
  1: i32 home_cluster_id,
  2: bool drained,
}

/** Records that a node has left the committed configuration, and drops its addresses. */
struct RemoveMember {
  1: i64 node_id,
}

/** Records that all branches of these transactions have confirmed phase two. */
struct Finish {
  1: i64 timestamp_ms,
  2: list<Xid> xids,
}

/** Advances the replicated time, which drops expired decisions, and raises the horizon. */
struct AdvanceTime {
  1: i64 timestamp_ms,
  /** The outcomes of transactions with an earlier deadline may be forgotten. */
  2: i64 horizon_ms,
}

/** Sets the replicated time back after a wrong clock has advanced it. */
struct ResetTime {
  1: i64 timestamp_ms,
}

/** Begins the first epoch of a term, or the successor of its latest epoch. */
struct BeginEpoch {
  1: i64 timestamp_ms,
  /** The command applies only in this term. */
  2: i64 term,
  3: i32 epoch,
}

struct Preparation {
  1: required BranchName branch,
  2: i64 nonce,
}

/** Gives an outcome to a transaction that is in doubt or whose history was lost, or adds preparations to a forced commit. */
struct ForceOutcome {
  1: i64 timestamp_ms,
  2: required Xid xid,
  3: bool committed,
  /** Other preparations of these branches roll back. The outcome of other branches stays unknown. */
  4: list<Preparation> preparations,
  5: string operator_name,
  6: string reason,
}

/** Leaves the recovery mode that follows a restore. */
struct FinishRecovery {
  1: i64 timestamp_ms,
}

/** Records that a backup was saved and verified. */
struct RecordBackup {
  1: i64 timestamp_ms,
}

/** A resource that later leaders must know. As a command, it replaces the previous record of that name. Version 2. */
struct RememberedResource {
  1: string name,
  /** The principal that is charged for the record; empty if authentication was disabled. */
  2: string principal,
  /** The ID of its table vow_branch; 0 if no scan has reported one, and -1 if its service lacks the ID of its agent. */
  3: i64 table_id,
  /** It has been served, and may have prepared branches. */
  4: bool active,
  /** An agent has scanned it with this ID or an earlier one, so the record stays until the resource is retired. */
  5: bool pinned,
  /** A service has served it. This matters only until the table ID is confirmed. */
  6: bool has_service,
  /** A participant has reported the table ID, or an operator has adopted it. */
  7: bool confirmed,
  /** Written only by release 0.2.0. It has the same meaning as `misplaced_work`. */
  8: bool table_changed,
  /** A participant has worked in another database, and no operator has acknowledged that. */
  9: bool misplaced_work,
  /** Version 3. A position that its database has reached. */
  10: i64 position,
  /** Version 3. Its database has gone back to `restored_position`, and no operator has adopted it. */
  11: bool restored,
  12: i64 restored_position,
  /** Version 3. The interval whose commits a database has lacked, until an operator acknowledges that. */
  13: i64 lost_after_ms,
  14: i64 lost_before_ms,
  /** Version 3. The working tables of gh-ost or Spirit that an agent has seen, until an operator acknowledges them. */
  15: string working_tables,
}

/** Version 2. */
struct ForgetResource {
  1: string name,
}

/** Records that an operator has finished a branch manually. */
struct ForceBranch {
  1: i64 timestamp_ms,
  2: required Xid xid,
  3: required BranchName branch,
  /** The outcome of the branch, as stated by the operator. */
  4: bool committed,
  5: string operator_name,
  6: string reason,
}

/** Begins a registered transaction. It applies only in the term of the xid, before the deadline. */
struct OpenRegistered {
  1: i64 timestamp_ms,
  2: required Xid xid,
  3: string name,
  /** Empty if the initiator is not authenticated. */
  4: string principal,
  /** For the quotas. Without a principal, the leader appends "@" and the initiator's host. */
  5: string application,
}

enum BranchProtocol {
  at = 0,
  tcc = 1,
  xa = 2,
  vow = 3,
  saga_annotation = 4,
}

/** Adds a branch to an open registered transaction, and locks all of its rows or none. */
struct RegisterBranch {
  1: i64 timestamp_ms,
  2: required Xid xid,
  3: i64 branch_id,
  4: BranchProtocol branch_protocol,
  5: string resource,
  6: string application,
  /** The preferred route for phase two. */
  7: i64 connection_id,
  /** Returned to the participant in phase two. */
  8: binary data,
  /** 16 bytes each, little-endian: a 64-bit hash of the row, then 64 bits of the SHA-256 digest of its resource. */
  9: list<binary> row_hashes,
  /** For display. */
  10: string row_summary,
  /** Present for the protocol vow. */
  11: optional Preparation preparation,
}

/** The reason for which an XA branch is never committed. */
enum Withdrawal {
  none = 0,
  read_only = 1,
  failed = 2,
}

/** Replaces the data of a registered branch, or withdraws an XA branch of an open transaction. */
struct UpdateBranch {
  1: i64 timestamp_ms,
  2: required Xid xid,
  3: i64 branch_id,
  4: optional binary data,
  5: Withdrawal withdrawal,
}

/** Sets the outcome of an open registered transaction. From the deadline on, a commit is applied as a rollback. */
struct Conclude {
  1: i64 timestamp_ms,
  2: required Xid xid,
  3: bool commit,
  /** For a rollback: a value of Reason in client.thrift, and a message for display. */
  4: i32 reason,
  5: string message,
}

/** Releases the rows of a registered transaction that is rolling back. */
struct ReleaseRows {
  1: i64 timestamp_ms,
  2: required Xid xid,
}

/** Records that an operator has finished a branch of a concluded registered transaction manually. */
struct ForceRegistered {
  1: i64 timestamp_ms,
  2: required Xid xid,
  3: i64 branch_id,
  /** The outcome of the branch, as stated by the operator. */
  4: bool committed,
  5: string operator_name,
  6: string reason,
}

struct SagaId {
  /** The transaction that started the saga. */
  1: required Xid xid,
  /** The position among the sagas of that transaction, from 0. The follow-up saga of an on_end call adds 16. */
  2: i32 index,
}

struct RetryPolicy {
  1: i32 max_attempts,
  2: i64 initial_backoff_ms,
  3: i64 max_backoff_ms,
}

enum ConditionOperator {
  equals = 0,
  not_equals = 1,
  less_than = 2,
  at_most = 3,
  greater_than = 4,
  at_least = 5,
  present = 6,
}

struct Condition {
  /** A reference such as "$.input.total". */
  1: string path,
  2: ConditionOperator op,
  /** JSON. */
  3: string literal,
}

struct HttpHeader {
  1: string name,
  2: string value,
}

struct HttpOptions {
  1: list<HttpHeader> headers,
  /** JSON. Only a compensation has it; the body of a step is its input. */
  2: string body,
  /** 0 selects the node's default. */
  3: i64 timeout_ms,
  4: list<i32> reject_on,
  5: list<i32> accept_on,
}

enum StepKind {
  call = 0,
  sleep = 1,
  wait_for = 2,
  value = 3,
}

enum InDoubtPolicy {
  compensate = 0,
  repeat = 1,
}

struct StepDefinition {
  1: string name,
  /** A step registered with the SDK, or an HTTP method and URL. Empty unless the kind is call. */
  2: string call,
  /** Empty: the step has no effect to compensate. Absent: it is never compensated. */
  3: optional string compensation,
  /** JSON: the input of a call, the duration or end of a sleep, the default of a wait_for, or the output of a value step. */
  4: string input,
  /** The indexes of the steps that must complete first. All are lower than the index of this step. */
  5: list<i64> dependencies,
  /** The saga cannot abort once this step has completed. */
  6: bool pivot,
  7: required RetryPolicy retry_policy,
  8: StepKind kind,
  9: InDoubtPolicy in_doubt,
  /** The duration of a sleep, or the timeout of a wait_for. */
  10: i64 duration_ms,
  11: string signal,
  12: optional Condition condition,
  13: optional Condition reject_when,
  /** The paths to keep of the output. Empty: all of it. */
  14: list<string> output,
  /** Absent: the defaults, which reject on 402 and 422. */
  15: optional HttpOptions http,
  16: optional HttpOptions compensation_http,
  /** The input of a sleep is a time, not a duration. */
  17: bool is_until,
}

/** The idempotency key with which a saga was started. */
struct StartKey {
  1: string key,
  /** SHA-256 of the saga's name, a line feed and the key. */
  2: required binary key_hash,
  /** SHA-256 of a decide command that has only this definition, without its principal, labels and key. */
  3: required binary content_hash,
  /** The key only deduplicates the retries of one call. */
  4: bool generated,
}

struct SagaDefinition {
  1: string name,
  /** JSON. */
  2: string input,
  3: list<StepDefinition> steps,
  4: i64 timeout_ms,
  /** A saga as code: processes that define its name add the steps while it runs. */
  5: bool is_code,
  /** The principal that started the saga; empty if authentication was disabled. */
  6: string principal,
  /** JSON with references. In a completed saga, the value of the result. */
  7: string result,
  8: optional StepDefinition on_end,
  9: list<string> labels,
  /** If present, the decision that starts the saga is rejected if the key is taken. */
  10: optional StartKey key,
  /** The W3C trace context that is sent with every step. */
  11: string traceparent,
}

/** Identifies the saga step that a transaction executes or compensates. */
struct TransactionalStep {
  1: required SagaId saga,
  2: i64 step,
  3: bool compensation,
  4: string output,
}

/** The extensible part of a commit decision. */
struct DecideExtension {
  /** The sagas that start with the commit, at its timestamp. */
  1: list<SagaDefinition> sagas,
  /** If present, the transaction commits only if the saga still needs this step. */
  2: optional TransactionalStep step,
  /** For the history; not part of the state. */
  3: list<string> labels,
}

struct CompleteStep {
  1: required SagaId saga,
  2: i64 step,
  3: string output,
  /** The step was a transaction, and all of its branches have committed. */
  4: bool transactional,
  /** The leader's time. In every saga command, it starts the timers of the steps that become ready. */
  5: i64 timestamp_ms,
  /** `output` holds the reason why the step has no usable output. */
  6: bool output_unusable,
}

struct CompensateStep {
  1: required SagaId saga,
  2: i64 step,
  /** The step was recorded as completed when its compensation started. */
  3: bool was_completed,
  /** The compensation was a transaction, and all of its branches have committed. */
  4: bool transactional,
  5: i64 timestamp_ms,
}

struct AbortReason {
  /** The step that was refused, and therefore has no effect. */
  1: optional i64 refused_step,
  2: string message,
}

struct AbortSaga {
  1: required SagaId saga,
  2: required AbortReason reason,
  /** Present if the leader relied on its own clock or memory. The command then applies only in this term. */
  3: optional i64 leader_term,
  /** Present if the function of a saga as code failed; see CloseSaga. */
  4: optional i64 outputs_seen,
  5: i64 timestamp_ms,
}

/** Ends a sleep, or times out a wait_for. It has no effect before the step's time, or after its signal. */
struct FireTimer {
  1: required SagaId saga,
  2: i64 step,
  3: i64 timestamp_ms,
}

/** Only the first signal of a name has an effect. */
struct SignalSaga {
  1: required SagaId saga,
  2: string name,
  /** JSON. */
  3: string body,
  4: i64 timestamp_ms,
}

enum AdminActionKind {
  pause = 1,
  resume = 2,
  abort = 3,
  skip = 4,
  force = 5,
  new_key = 6,
}

/** An operator's action on a saga. */
struct AdminAction {
  1: required AdminActionKind kind,
  /** For skip: the step, its output, and whether its compensation is skipped. */
  2: i64 step,
  3: string output,
  4: bool compensation,
  5: string operator_name,
  6: string reason,
  7: i64 timestamp_ms,
  /** For new_key: the action has no effect unless this is the key generation of the step. */
  8: i32 key_generation,
}

struct AdministerSaga {
  1: required SagaId saga,
  2: required AdminAction action,
  /** As in AbortSaga. Present for new_key. */
  3: optional i64 leader_term,
}

/** Appends a step to a saga as code. */
struct AddStep {
  1: required SagaId saga,
  /** The command has no effect unless the saga has exactly this many steps, which makes it idempotent. */
  2: i64 index,
  3: required StepDefinition step,
  4: i64 timestamp_ms,
}

/** Completes a saga as code whose function has returned, or finishes a saga that has had nothing to do since its start. */
struct CloseSaga {
  1: required SagaId saga,
  /** The command has no effect on a saga as code unless it has exactly this many steps, and all have completed. */
  2: i64 outputs_seen,
  3: string result,
  4: i64 timestamp_ms,
}

struct OpenLease {
  1: i64 timestamp_ms,
  2: i32 ttl_ms,
  /** For display. */
  3: string process,
  /** The principal that opened the lease; empty if authentication was disabled. */
  4: string principal,
}

struct EndLease {
  1: i64 lease_id,
  /** The term in which the lease expired; the command applies only in that term. 0 if the holder closed it. */
  2: i64 expired_term,
}

struct AcquireLock {
  1: i64 timestamp_ms,
  2: i64 lease_id,
  /** Unique within the lease. */
  3: i64 request_id,
  4: string name,
  5: bool shared,
  /** If false, the request fails unless it can be granted immediately. */
  6: bool wait,
  /** The requests of this lease whose locks the caller holds while it waits; used to detect deadlocks. */
  7: list<i64> held_request_ids,
  /** The transaction that owns the lock, in place of the lease, once it is granted. */
  8: optional Xid xid,
  /** Both for display. */
  9: string owner,
  10: string note,
}

/** Releases a lock, or cancels a waiting request. */
struct ReleaseLock {
  1: i64 lease_id,
  2: i64 request_id,
  /** Only the leader may release a lock that a transaction owns. */
  3: bool by_leader,
}

/** Revokes a lock from the holders of this fencing token. */
struct RevokeLock {
  1: string name,
  2: i64 token,
  3: string reason,
}

/** The rights of a principal. As a command, it replaces the principal's previous grant. */
struct Grant {
  1: string principal,
  /** A bit set: participant 2, initiator 4, viewer 8, operator 16, admin 32. */
  2: i32 roles,
  /** Both hold names, and prefixes followed by "*". */
  3: list<string> serves,
  4: list<string> uses,
  /** The grant comes from the file of `vow grant apply`. */
  5: bool managed,
}

struct RemoveGrant {
  1: string principal,
}

/** A credential of a principal. The secret is never stored. */
struct Token {
  1: string id,
  2: string principal,
  /** SHA-256 of the secret. */
  3: binary hash,
  4: i64 created_ms,
  /** 0 if the token does not expire. */
  5: i64 expiry_ms,
}

struct RevokeToken {
  1: string id,
}

/** The effect of a ResetTime command. */
struct TimeReset {
  /** Transactions of earlier terms count as expired from time_ms on. */
  1: i64 term,
  2: i64 time_ms,
  3: i64 previous_horizon_ms,
}

/** The consecutive epochs of one term, modulo 2^24. */
struct TermEpochs {
  1: i64 term,
  2: i32 first,
  3: i32 count,
  /** The cluster was restored from a backup that ends within this term. */
  4: bool truncated,
}

/** The latest restore from a backup. */
struct RestoreInfo {
  /** 0 if the cluster was never restored. */
  1: i64 restored_ms,
  /** The replicated time of the backup. */
  2: i64 backup_ms,
  3: string operator_name,
  4: string reason,
  /** Recovery mode: no lock is granted. */
  5: bool recovering,
  /** The resources of the decisions in the backup, in order. */
  6: list<string> resources,
}

/** The parts of the replicated state that are not split into chunks. */
struct SnapshotHeader {
  1: i32 cluster_id,
  /** The current incarnation is the last. */
  2: list<i32> incarnations,
  3: list<UpdateMember> members,
  /** The time after its deadline for which a finished decision is retained. */
  4: i64 grace_period_ms,
  5: i64 horizon_ms,
  6: i64 time_ms,
  7: list<TimeReset> time_resets,
  /** The highest finish_order of a Decision or FinishedTransaction so far. */
  8: i64 finished_count,
  /** Resource names, indexed by DecidedBranch.resource_index. Unused positions are empty. */
  9: list<string> resources,
  /** The highest lease id or LockRequest.position so far. */
  10: i64 lock_counter,
  /** Ordered by term. */
  11: list<TermEpochs> epochs,
  12: required RestoreInfo restore,
  13: DeclareMembers declared_members,
  /** The ids of the most recently removed members, oldest first. */
  14: list<i64> removed_members,
  15: Placement placement,
  /** The time of the latest RecordBackup since the bootstrap or restore; 0 if there was none. */
  16: i64 last_backup_ms,
}

struct DecidedBranch {
  1: required BranchName branch,
  /** Distinguishes repeated preparations of the branch. */
  2: i64 nonce,
  3: i32 resource_index,
  4: bool forced,
}

/** A committed transaction that is still retained with its branches. */
struct Decision {
  1: required Xid xid,
  2: i64 decided_ms,
  /** Decisions are dropped in this order on every replica. 0 until all branches have confirmed. */
  3: i64 finish_order,
  4: list<DecidedBranch> branches,
}

/** The committed transactions, among 1,024 consecutive ones of a session, whose decisions were dropped. */
struct CommitBitmap {
  1: i32 term,
  2: i32 session,
  /** The first sequence number divided by 1,024. */
  3: i32 index,
  4: i64 max_deadline_ms,
  /** 128 bytes, least significant bit first. */
  5: required binary bits,
}

enum RegisteredState {
  open = 0,
  /** Open in a restored backup. Only a ForceOutcome concludes the transaction. */
  in_doubt = 1,
  committing = 2,
  rolling_back = 3,
}

/** The details of a registered transaction's outcome. Empty until the transaction is concluded. */
struct Conclusion {
  1: i64 time_ms,
  /** A value of Reason in client.thrift. */
  2: i32 reason,
  3: string message,
  4: list<ForceRegistered> forced,
}

/** An unfinished registered transaction, without its branches. */
struct RegisteredTransaction {
  1: required OpenRegistered opening,
  2: RegisteredState state,
  3: required Conclusion conclusion,
}

struct RegisteredBranch {
  /** Has the latest data, and only the rows that this branch locked first and that are still locked. */
  1: required RegisterBranch registration,
  2: Withdrawal withdrawal,
  /** An XA branch reported its failure after the commit decision. */
  3: bool failed_after_commit,
}

/** A registered transaction whose branches have all confirmed, until its deadline plus the grace period. */
struct FinishedTransaction {
  1: required Xid xid,
  2: bool committed,
  3: string principal,
  /** Empty if there is a principal. */
  4: string application,
  5: list<i64> branch_ids,
  6: list<Preparation> preparations,
  7: required Conclusion conclusion,
  /** Entries are dropped in this order on every replica. */
  8: i64 finish_order,
}

enum SagaState {
  running = 0,
  compensating = 1,
  completed = 2,
  compensated = 3,
  forced = 4,
}

enum StepState {
  waiting = 0,
  completed = 1,
  /** The step may have been running when the saga aborted. */
  in_doubt = 2,
  compensated = 3,
  /** The condition of the step was false. */
  skipped = 4,
  /** A reference failed, and the saga cannot abort. The output holds the error. */
  blocked = 5,
}

/** The timestamp of a command, and the term of its log entry. */
struct Stamp {
  1: i64 time_ms,
  2: i64 term,
}

struct Signal {
  1: string name,
  2: string body,
}

/** A committed transaction that executes or compensates a step, until all of its branches have confirmed. */
struct StepTransaction {
  1: required Xid xid,
  2: bool compensation,
}

struct StepStatus {
  1: StepState state,
  2: string output,
  /** An operator completed the step. */
  3: bool manual,
  4: optional StepTransaction transaction,
  /** The stamp of the command that made the step ready. */
  5: optional Stamp ready,
  /** The number of times that an operator has changed the idempotency key. */
  6: i32 key_generation,
  /** A wait_for ended without its signal. */
  7: bool timed_out,
  /** The duration of a ready sleep, or its end if the step has `is_until`. */
  8: i64 sleep_ms,
  /** `output` holds the reason why the step has no usable output. */
  9: bool output_unusable,
}

/** A running saga in a snapshot, or a finished saga in the history. */
struct Saga {
  1: required SagaId id,
  2: required SagaDefinition definition,
  3: i64 start_time_ms,
  4: SagaState state,
  /** One for each step of the definition. */
  5: list<StepStatus> steps,
  6: optional AbortReason abort_reason,
  /** The most recent actions, oldest first. */
  7: list<AdminAction> admin_actions,
  8: bool paused,
  /** The saga was restored from a backup and has not been resumed. Implies paused. */
  9: bool suspended,
  /** The saga was restored from a backup, so any of its steps may have been sent before. */
  10: bool restored,
  /** The accepted signals, in the order of their arrival. */
  11: list<Signal> signals,
  /** The definition's `result` holds the reason why the completed saga has no usable result. */
  12: bool result_unusable,
}

/** An idempotency key, with the outcome of its saga. The principal and the key hash identify it. */
struct SagaKey {
  1: string principal,
  2: required binary key_hash,
  3: required binary content_hash,
  4: required SagaId saga,
  5: bool generated,
  /** Running until the saga has finished. */
  6: SagaState outcome,
  7: i64 finished_ms,
  /** The result of a completed saga; otherwise the reason for the abort. */
  8: string detail,
  /** `detail` holds the reason why the completed saga has no usable result. */
  9: bool result_unusable,
}

/** Removes the keys whose sagas finished before these times, rounded down to seconds. */
struct ExpireKeys {
  1: i64 generated_before_ms,
  2: i64 chosen_before_ms,
}

/** Both bounds are inclusive. */
struct RequestIdRange {
  1: i64 first,
  2: i64 last,
}

struct Lease {
  1: i64 lease_id,
  2: i32 ttl_ms,
  3: string process,
  /** Ascending. A request with one of these ids is a duplicate. */
  4: list<RequestIdRange> used_request_ids,
  5: string principal,
}

/** A request that holds a lock or waits for it. */
struct LockRequest {
  1: required AcquireLock request,
  /** Orders the queue of the lock. */
  2: i64 position,
  /** The fencing token; 0 while the request waits. */
  3: i64 token,
  /** Empty unless the lock was revoked. */
  4: string revocation_reason,
}

enum BranchState {
  enlisted = 0,
  preparing = 1,
  prepared = 2,
  read_only = 3,
  refused = 4,
  finished = 5,
}

struct RolledBackBranch {
  1: required BranchName branch,
  2: i64 nonce,
  3: string resource,
  4: BranchState state,
}

/** History entry for a transaction that was rolled back. */
struct Rollback {
  1: required Xid xid,
  /** A value of Reason in client.thrift. */
  2: i32 reason,
  3: string name,
  4: string message,
  5: list<RolledBackBranch> branches,
  6: list<string> labels,
}

/** History entry for a finished registered transaction. The branches have neither data nor rows. */
struct RegisteredHistory {
  1: required RegisteredTransaction transaction,
  2: list<RegisteredBranch> branches,
}

/** History entry for one attempt to execute or compensate a saga step. */
struct StepAttempt {
  1: required SagaId saga,
  2: string saga_name,
  3: string step_name,
  4: bool compensation,
  /** Each leader counts from the start. */
  5: i64 attempt,
  6: i64 duration_ms,
  7: string result,
  8: string message,
}

/** History entry for an interval in which entries may be missing. The interval ends at the time of the entry. */
struct HistoryGap {
  1: i64 start_ms,
  /** The node was running, but could not write its history. */
  2: bool lost,
}

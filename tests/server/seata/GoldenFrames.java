// Prints golden_frames.txt with the encoder of Seata's Java client. The class path needs seata-all 2.6.0 and its
// dependencies:
//
//   java -Dconfig.type=file -Dconfig.file.name=file.conf -cp "$JARS/*" GoldenFrames.java > golden_frames.txt
import io.netty.buffer.*;
import java.util.List;
import org.apache.seata.core.auth.DefaultAuthSigner;
import org.apache.seata.core.exception.TransactionExceptionCode;
import org.apache.seata.core.model.*;
import org.apache.seata.core.protocol.*;
import org.apache.seata.core.protocol.transaction.*;
import org.apache.seata.core.rpc.netty.v1.ProtocolEncoderV1;

public class GoldenFrames {
  static final String XID = "xid-1";
  static final long BRANCH = 0x0102030405060708L;

  static void print(String name, int kind, Object body) {
    RpcMessage message = new RpcMessage().setCodec((byte) 1);
    message.setId(7);
    message.setMessageType((byte) kind);
    message.setBody(body);
    if (name.equals("begin_with_header")) message.putHead("key", "value");
    ByteBuf bytes = Unpooled.buffer();
    new ProtocolEncoderV1().encode(message, bytes);
    System.out.println(name + " " + ByteBufUtil.hexDump(bytes));
  }

  static <T extends AbstractGlobalEndRequest> T global(T request) {
    request.setXid(XID);
    return request;
  }

  static BranchRegisterRequest branch(BranchRegisterRequest request) {
    request.setXid(XID);
    request.setBranchType(BranchType.AT);
    request.setResourceId("orders-db");
    request.setLockKey("account:1,2");
    request.setApplicationData("{}");
    return request;
  }

  static <T extends AbstractResultMessage> T succeeded(T response) {
    response.setResultCode(ResultCode.Success);
    return response;
  }

  static void printRequests() {
    RegisterTMRequest initiator = new RegisterTMRequest("orders", "default");
    initiator.setExtraData("ak=orders\n");
    print("register_initiator", 0, initiator);
    RegisterRMRequest participant = new RegisterRMRequest("orders", "default");
    participant.setResourceIds("orders-db,reserve");
    print("register_participant", 0, participant);
    GlobalBeginRequest begin = new GlobalBeginRequest();
    begin.setTimeout(60000);
    begin.setTransactionName("checkout");
    print("begin", 0, begin);
    print("begin_with_header", 0, begin);
    print("commit", 0, global(new GlobalCommitRequest()));
    print("rollback", 0, global(new GlobalRollbackRequest()));
    print("status", 0, global(new GlobalStatusRequest()));
    print("register_branch", 0, branch(new BranchRegisterRequest()));
    print("lock_query", 0, branch(new GlobalLockQueryRequest()));
    BranchReportRequest report = new BranchReportRequest();
    report.setXid(XID);
    report.setBranchId(BRANCH);
    report.setStatus(BranchStatus.PhaseOne_Failed);
    report.setApplicationData("{}");
    print("report_branch", 0, report);
    MergedWarpMessage batch = new MergedWarpMessage();
    batch.msgs.addAll(List.of(begin, global(new GlobalCommitRequest())));
    batch.msgIds.addAll(List.of(8, 9));
    print("batch", 2, batch);
    print("heartbeat", 3, HeartbeatMessage.PING);
    BranchCommitResponse committed = succeeded(new BranchCommitResponse());
    committed.setXid(XID);
    committed.setBranchId(BRANCH);
    committed.setBranchStatus(BranchStatus.PhaseTwo_Committed);
    print("branch_committed", 1, committed);
  }

  static void printResponses() {
    print("registered", 1, new RegisterTMResponse(true));
    GlobalBeginResponse begun = succeeded(new GlobalBeginResponse());
    begun.setXid(XID);
    print("begun", 1, begun);
    BranchRegisterResponse conflict = new BranchRegisterResponse();
    conflict.setResultCode(ResultCode.Failed);
    conflict.setMsg("locked");
    conflict.setTransactionExceptionCode(TransactionExceptionCode.LockKeyConflict);
    print("conflict", 1, conflict);
    GlobalLockQueryResponse free = succeeded(new GlobalLockQueryResponse());
    free.setLockable(true);
    print("rows_free", 1, free);
    GlobalCommitResponse committed = succeeded(new GlobalCommitResponse());
    committed.setGlobalStatus(GlobalStatus.Committed);
    BatchResultMessage results = new BatchResultMessage();
    results.setResultMessages(List.of(begun, committed));
    results.setMsgIds(List.of(8, 9));
    print("batch_results", 1, results);
    MergeResultMessage ordered = new MergeResultMessage();
    ordered.setMsgs(new AbstractResultMessage[] {begun, committed});
    print("ordered_results", 1, ordered);
    BranchRollbackRequest rollback = new BranchRollbackRequest();
    rollback.setXid(XID);
    rollback.setBranchId(BRANCH);
    rollback.setBranchType(BranchType.XA);
    rollback.setResourceId("orders-db");
    rollback.setApplicationData("{}");
    print("rollback_branch", 0, rollback);
  }

  public static void main(String[] arguments) {
    printRequests();
    printResponses();
    // The signature depends on the current UTC date.
    long now = System.currentTimeMillis();
    String digest = new DefaultAuthSigner().sign("default,127.0.0.1," + now, "secret");
    System.out.println("signature_time " + ByteBufUtil.hexDump(Long.toString(now).getBytes()));
    System.out.println("signature " + ByteBufUtil.hexDump(digest.getBytes()));
  }
}

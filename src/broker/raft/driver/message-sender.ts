import { Errors } from '../../../common/protocol/errors.ts';
import type { FetchResponse, FetchSnapshotResponse, RaftMessage } from '../core/raft-message.ts';
import type { LocalSnapshots } from './local-snapshots.ts';
import type { RaftTransport } from './raft-transport.ts';
import type { ReplicatedLog } from '../storage/replicated-log.ts';

/** The most bytes of records or of a snapshot that one response carries, even if the request allows more. */
const FETCH_MAX_BYTES = 8 * 1024 * 1024;

/** Gives the messages of the core to the transport. Adds the bytes of records and snapshots, which the core lacks. */
export class MessageSender {
  private readonly log: ReplicatedLog;
  private readonly snapshots: LocalSnapshots;
  private readonly transport: RaftTransport;
  private readonly fail: (error: unknown) => void;

  /** `fail`: is called if the log cannot be read. */
  constructor(
    log: ReplicatedLog,
    snapshots: LocalSnapshots,
    transport: RaftTransport,
    fail: (error: unknown) => void,
  ) {
    this.log = log;
    this.snapshots = snapshots;
    this.transport = transport;
    this.fail = fail;
  }

  send(message: RaftMessage): void {
    if (message.type === 'fetchResponse') this.sendRecords(message);
    else if (message.type === 'fetchSnapshotResponse' && message.error === Errors.NONE) {
      this.sendSnapshot(message);
    } else this.transport.send(message, undefined);
  }

  private sendRecords(response: FetchResponse): void {
    const { snapshotId, ...withoutOffer } = response;
    if (snapshotId !== undefined) {
      // Without an error, the replica would take its log for a prefix of this one.
      const refusal = { ...withoutOffer, error: Errors.SNAPSHOT_NOT_FOUND };
      this.snapshots
        .mayOffer(snapshotId)
        .then(isIntact => this.transport.send(isIntact ? response : refusal, undefined))
        .catch(this.fail);
      return;
    }
    const { readFrom, maxBytes = FETCH_MAX_BYTES } = response;
    if (readFrom === undefined) {
      this.transport.send(response, undefined);
      return;
    }
    const records = this.snapshots.readForPeer(readFrom, Math.min(FETCH_MAX_BYTES, maxBytes));
    if (Buffer.isBuffer(records)) {
      this.transport.send(response, records);
      return;
    }
    records.then(read => this.transport.send(response, read)).catch(this.fail);
  }

  private sendSnapshot(response: FetchSnapshotResponse): void {
    const { snapshotId, position, maxBytes = FETCH_MAX_BYTES } = response;
    const raw = this.log.readSnapshot(snapshotId);
    if (raw === undefined) {
      this.transport.send({ ...response, error: Errors.SNAPSHOT_NOT_FOUND }, undefined);
      return;
    }
    const size = raw.sizeInBytes;
    const length = Math.min(FETCH_MAX_BYTES, maxBytes, Math.max(0, size - position));
    this.transport.send({ ...response, size, bytes: raw.read(position, length) }, undefined);
    raw.close();
  }
}

import { ZERO_UUID } from '../../common/base/uuid.ts';
import type { HostAndPort } from '../../common/config/listeners.ts';
import { Errors, errorName, KafkaError } from '../../common/protocol/errors.ts';
import type { FetchRequest } from '../raft/core/raft-message.ts';
import { validBatches } from '../raft/storage/raft-batch.ts';
import type { Received } from './raft-network-messages.ts';

/** The leader has the id of this cluster, but its log began anew. */
export class OtherHistoryError extends Error {
  constructor() {
    super('its metadata log has another first batch');
    this.name = 'OtherHistoryError';
  }
}

export interface HistorySource {
  /** See `RaftDriver.readFirstBatch`. */
  readFirstBatch(): Buffer | Promise<Buffer> | undefined;
  /** Sends the fetch, and does not pass its response to the core. */
  fetch(request: FetchRequest, to: HostAndPort): Promise<Received>;
}

/**
 * Keeps a node from following a controller that was formatted anew with the same cluster id. Raft takes two batches of
 * the same offset and epoch for equal, so it would cut this node's log or continue it with the other one.
 *
 * The batches at offset 0 are compared once for each leader and epoch. The check cannot tell the logs apart if one of
 * them no longer has that batch, or if they begin in different epochs.
 */
export class HistoryCheck {
  private readonly source: HistorySource;
  private trusted: { readonly peer: number; readonly epoch: number } | undefined;

  constructor(source: HistorySource) {
    this.source = source;
  }

  /** Call it when a request to `peer` has failed: another process may answer the next one. */
  distrust(peer: number): void {
    if (this.trusted?.peer === peer) this.trusted = undefined;
  }

  /** Returns the response to `request` when the core may have it. Rejects with {@link OtherHistoryError}, or as a fetch does. */
  admit(request: FetchRequest, response: Received, to: HostAndPort): Received | Promise<Received> {
    const { error, epoch } = response.message;
    const isTrusted = this.trusted?.peer === request.to && this.trusted.epoch === epoch;
    if (error !== Errors.NONE || isTrusted) return response;
    // The memory of the records belongs to the connection.
    const kept = { ...response, records: response.records && Buffer.from(response.records) };
    return this.compare(request, to).then(() => {
      this.trusted = { peer: request.to, epoch };
      return kept;
    });
  }

  private async compare(request: FetchRequest, to: HostAndPort): Promise<void> {
    const [own] = validBatches((await this.source.readFirstBatch()) ?? Buffer.alloc(0));
    if (own === undefined) return;
    const { partitionLeaderEpoch, crc } = own;
    // Without a replica id, the leader does not take offset 0 for the end of this node's log.
    const replica = { id: -1, directoryId: ZERO_UUID };
    const probe = { ...request, replica, fetchOffset: 0, lastFetchedEpoch: 0, maxWaitMs: 0, maxBytes: 1 };
    const { message, records } = await this.source.fetch(probe, to);
    if (message.error !== Errors.NONE) throw new KafkaError(message.error, errorName(message.error));
    const [other] = validBatches(records ?? Buffer.alloc(0));
    const hasSnapshot = message.type === 'fetchResponse' && message.snapshotId !== undefined;
    if (other === undefined && !hasSnapshot)
      throw new KafkaError(Errors.OFFSET_NOT_AVAILABLE, 'it has not sent the first batch of its log');
    if (other?.baseOffset === 0 && other.partitionLeaderEpoch === partitionLeaderEpoch && other.crc !== crc)
      throw new OtherHistoryError();
  }
}

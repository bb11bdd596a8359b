import type { LimitedLogger } from '../../../common/base/logger.ts';
import { fetchedEntries } from './fetched-entries.ts';
import type { RaftCore } from '../core/raft-core.ts';
import type { FetchResponse, RaftMessage } from '../core/raft-message.ts';
import type { RaftEvent } from '../core/ready.ts';

/** Converts messages of other nodes to events for the core, and logs errors for messages that no correct node sends. */
export class MessageReceiver {
  private readonly logger: LimitedLogger;

  constructor(logger: LimitedLogger) {
    this.logger = logger;
  }

  /** `records`: the bytes that came with a FetchResponse. */
  eventOf(message: RaftMessage, records: Buffer | undefined, core: RaftCore): RaftEvent {
    this.reportSecondLeader(message, core);
    if (message.type !== 'fetchResponse' || records === undefined) return { type: 'receive', message };
    return this.eventOfRecords(message, records, core);
  }

  private eventOfRecords(response: FetchResponse, records: Buffer, core: RaftCore): RaftEvent {
    const { entries, problem } = fetchedEntries(records);
    if (problem === undefined) return { type: 'receive', message: { ...response, entries } };
    const { from, correlationId } = response;
    this.logger.error(
      `corrupt ${from}`,
      'the leader sent invalid records. This node keeps the valid batches before them and fetches the rest again. If ' +
        'this goes on, the disk of the leader or the network to it corrupts data',
      { from, offset: core.log.endOffset, problem },
    );
    // Without a single valid batch the response counts as a failed request. The follower then fetches again after a
    // pause, and looks for another leader if that goes on for the fetch timeout.
    if (entries.length === 0) return { type: 'requestFailed', peer: from, correlationId, refused: false };
    return { type: 'receive', message: { ...response, entries } };
  }

  /** The core ignores a second leader of its epoch. An operator has to find out what is wrong with the sender. */
  private reportSecondLeader(message: RaftMessage & { leaderId?: number }, core: RaftCore): void {
    const { type, from, leaderId, epoch } = message;
    const { leaderId: known, epoch: ours } = core.leaderAndEpoch;
    if (leaderId === undefined || known === undefined || leaderId === known || epoch !== ours) return;
    this.logger.error(
      `second leader ${from}`,
      'a node names another leader of this epoch than the one that this node follows. This node ignores the message. ' +
        'Two nodes have the same id, or a node has lost its quorum-state file',
      { message: type, from, leaderId, known, epoch },
    );
  }
}

import type { Disk } from '../../../common/runtime/runtime.ts';
import { isUuid, ZERO_UUID } from '../../../common/base/uuid.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { ElectionState } from '../core/quorum-state.ts';
import type { VoterSet } from '../voter-set.ts';

/** Stores the election state, so that it survives a restart. */
export interface QuorumStateStore {
  /** `undefined` if nothing was ever written. */
  read(): ElectionState | undefined;
  /** The election state is durable when this returns. */
  write(election: ElectionState, kraftVersion: number, voters: VoterSet): void;
}

/**
 * The file `quorum-state` in the directory of the metadata log: one line of JSON, with `data_version` as its last
 * field. Version 0 is written with `kraft.version` 0. It lists the voters and has no `votedDirectoryId`. Version 1:
 *
 *     {"leaderId":1,"leaderEpoch":7,"votedId":-1,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAA","data_version":1}
 */
export class FileQuorumStateStore implements QuorumStateStore {
  private readonly disk: Disk;
  private readonly path: string;

  constructor(disk: Disk, path: string) {
    this.disk = disk;
    this.path = path;
  }

  /**
   * Throws a `KafkaError` that names the file if it is corrupt. Without the file the node does not know its vote, and
   * could vote a second time in the same epoch.
   */
  read(): ElectionState | undefined {
    if (this.disk.statSync(this.path) === undefined) return undefined;
    const text = this.disk.readFileSync(this.path).toString('utf8');
    try {
      return parseElectionState(text);
    } catch (error) {
      const text =
        `${this.path} is corrupt: ${error instanceof Error ? error.message : String(error)}. It says how this node has ` +
        'voted, which nobody else knows: restore it from a backup, or take the node out of the quorum, empty its ' +
        'directory and format it as a new one';
      throw new KafkaError(Errors.KAFKA_STORAGE_ERROR, text);
    }
  }

  write(election: ElectionState, kraftVersion: number, voters: VoterSet): void {
    this.disk.replaceFileSync(
      this.path,
      Buffer.from(formatElectionState(election, kraftVersion, voters), 'utf8'),
    );
  }
}

export function formatElectionState(election: ElectionState, kraftVersion: number, voters: VoterSet): string {
  const leaderId = election.leaderId ?? -1;
  const votedId = election.votedKey?.id ?? -1;
  const leaderEpoch = election.epoch;
  if (kraftVersion === 0) {
    const currentVoters = voters.ids.map(voterId => ({ voterId }));
    return JSON.stringify({
      clusterId: '',
      leaderId,
      leaderEpoch,
      votedId,
      appliedOffset: 0,
      currentVoters,
      data_version: 0,
    });
  }
  const votedDirectoryId = election.votedKey?.directoryId ?? ZERO_UUID;
  return JSON.stringify({ leaderId, leaderEpoch, votedId, votedDirectoryId, data_version: 1 });
}

export function parseElectionState(text: string): ElectionState {
  const data: unknown = JSON.parse(text);
  if (typeof data !== 'object' || data === null) throw new Error('it holds no JSON object');
  const fields = new Map(Object.entries(data));
  const version = fields.get('data_version');
  if (version !== 0 && version !== 1) throw new Error(`data_version ${String(version)} is not known`);
  const number = (name: string, min: number): number => {
    const value = fields.get(name);
    if (typeof value !== 'number' || !Number.isInteger(value) || value < min) {
      throw new Error(`${name} is ${JSON.stringify(value)}`);
    }
    return value;
  };
  const leaderId = number('leaderId', -1);
  const votedId = number('votedId', -1);
  const votedDirectoryId = version === 0 ? ZERO_UUID : fields.get('votedDirectoryId');
  if (typeof votedDirectoryId !== 'string' || !isUuid(votedDirectoryId)) {
    throw new Error(`votedDirectoryId is ${JSON.stringify(votedDirectoryId)}`);
  }
  return {
    epoch: number('leaderEpoch', 0),
    leaderId: leaderId < 0 ? undefined : leaderId,
    votedKey: votedId < 0 ? undefined : { id: votedId, directoryId: votedDirectoryId },
  };
}

import { logDirectoryName } from '../log/format/log-file-names.ts';
import type { TopicPartition } from '../log/format/topic-partition.ts';
import { InternalTopic } from '../metadata/topic-name.ts';

/** The partition of the metadata log. */
export const METADATA_PARTITION: TopicPartition = { topic: InternalTopic.CLUSTER_METADATA, partition: 0 };
/** The name of the metadata log's directory in `metadata.log.dir`. */
export const METADATA_DIRECTORY = logDirectoryName(METADATA_PARTITION);
/** The name of the file with the election state, in the metadata log's directory. */
export const QUORUM_STATE_FILE = 'quorum-state';
/** A file in the metadata log's directory with the directory id under which the node has been a voter. */
export const VOTER_MARKER = 'has-been-voter';
/** A file in the metadata log's directory with the place at which the controller was last confirmed. */
export const VOTER_PLACE_FILE = 'voter-place';
/** A file in `metadata.log.dir` that exists while `odradek quorum recover` changes the node. */
export const RECOVERY_MARKER = 'quorum-recovery-unfinished';
/** A file in `metadata.log.dir` that exists while `odradek cluster restore` builds the node. */
export const RESTORE_MARKER = 'restore-unfinished';

import { CopyEnd, MirrorNote, MirrorSetting } from '../mirror-structs.ts';
import { array, f, message, struct, type Infer } from '../schema.ts';

/** An Odradek-only API with which brokers store what they have found at a mirror's source. It may be repeated. */
export const UpdateMirrorRequest = message(
  'UpdateMirrorRequest',
  { kind: 'request', apiKey: 30_010, versions: '1', flexible: '0+', listeners: ['controller'] },
  {
    name: f('string', '0+'),
    mirrorId: f('uuid', '0+'),
    /** The sender's time, or the start of the checkpoint or of the reading of settings, in ms since the epoch. */
    timeMs: f('int64', '0+'),
    /** The checkpoint has committed its offsets. */
    isCheckpoint: f('bool', '0+'),
    /**
     * The partitions without which a checkpoint goes on. They are sent before it commits offsets, and again with
     * `isCheckpoint`.
     */
    leftOutTopics: f(
      array(
        struct('LeftOutTopic', {
          name: f('string', '0+', { entityType: 'topicName' }),
          partitions: f(array('int32'), '0+'),
          /** The start of an earlier checkpoint whose marks these partitions have reached meanwhile, or -1. */
          reachedMs: f('int64', '0+'),
          /** All of these partitions have stopped. */
          isStopped: f('bool', '0+'),
        }),
      ),
      '0+',
    ),
    /** With `isCheckpoint`: the groups whose offsets were not read, or not committed. */
    leftOutGroups: f(array('string'), '0+'),
    /** The copies have the settings that the source had at `timeMs`, or later. */
    hasAllSettings: f('bool', '0+'),
    /** Topics to create, and copies that get more partitions or other settings. */
    topics: f(
      array(
        struct('WantedCopy', {
          name: f('string', '0+', { entityType: 'topicName' }),
          /** The zero id for a new copy. */
          topicId: f('uuid', '0+'),
          sourceTopicId: f('uuid', '0+'),
          partitionCount: f('int32', '0+'),
          replicationFactor: f('int16', '0+'),
          /** For a copy that exists: all of its settings that follow the source. */
          settings: f(array(MirrorSetting), '0+'),
        }),
      ),
      '0+',
    ),
    /** Partitions that can never follow their source again. */
    stops: f(
      array(
        struct('StoppedCopy', {
          topicId: f('uuid', '0+'),
          partition: f('int32', '0+'),
          reason: f('string', '0+'),
        }),
      ),
      '0+',
    ),
    /** Topics of a promotion whose partitions have all halted. A sealed topic becomes writable. */
    halted: f(
      array(
        struct('HaltedCopy', {
          topicId: f('uuid', '0+'),
          isSealed: f('bool', '0+'),
          ends: f(array(CopyEnd), '0+'),
        }),
      ),
      '0+',
    ),
    /** All ACLs that the mirror copies; null to leave them as they are. */
    acls: f(
      array(
        struct('CopiedAcl', {
          resourceType: f('int8', '0+'),
          resourceName: f('string', '0+'),
          patternType: f('int8', '0+'),
          principal: f('string', '0+'),
          host: f('string', '0+'),
          operation: f('int8', '0+'),
          permissionType: f('int8', '0+'),
        }),
      ),
      '0+',
      { nullable: '0+', default: null },
    ),
  },
);
export type UpdateMirrorRequest = Infer<typeof UpdateMirrorRequest>;

export const UpdateMirrorResponse = message(
  'UpdateMirrorResponse',
  { kind: 'response', apiKey: 30_010, versions: '1', flexible: '0+' },
  {
    throttleTimeMs: f('int32', '0+'),
    errorCode: f('int16', '0+'),
    errorMessage: f('string', '0+', { nullable: '0+', default: null }),
    /** The topics and ACLs that the controller has refused. */
    notes: f(array(MirrorNote), '0+'),
  },
);
export type UpdateMirrorResponse = Infer<typeof UpdateMirrorResponse>;

export const UPDATE_MIRROR = { request: UpdateMirrorRequest, response: UpdateMirrorResponse };

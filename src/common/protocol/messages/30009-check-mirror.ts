import { MirrorNote, MirrorSelection, MirrorTopicId } from '../mirror-structs.ts';
import { array, f, message, type Infer } from '../schema.ts';

/**
 * | kind        | the broker                                                                                       |
 * |-------------|--------------------------------------------------------------------------------------------------|
 * | `access`    | reads its file of the source, and connects to each broker there                                  |
 * | `survey`    | also finds what `selection` would copy, the missing rights, and what stays behind                |
 * | `promotion` | is the coordinator. It takes a last checkpoint, and names what a promotion would lose or repeat  |
 */
export type MirrorCheckKind = 'access' | 'survey' | 'promotion';

/** An Odradek-only API that lets a broker look at the source of a mirror. */
export const CheckMirrorRequest = message(
  'CheckMirrorRequest',
  { kind: 'request', apiKey: 30_009, versions: '0', flexible: '0+', listeners: ['broker'] },
  {
    name: f('string', '0+'),
    /** A {@link MirrorCheckKind}. */
    kind: f('string', '0+'),
    selection: f(MirrorSelection, '0+'),
    /** The topics of a promotion. Null stands for the whole mirror. */
    topics: f(array('string'), '0+', { nullable: '0+' }),
  },
);
export type CheckMirrorRequest = Infer<typeof CheckMirrorRequest>;

export const CheckMirrorResponse = message(
  'CheckMirrorResponse',
  { kind: 'response', apiKey: 30_009, versions: '0', flexible: '0+' },
  {
    throttleTimeMs: f('int32', '0+'),
    errorCode: f('int16', '0+'),
    errorMessage: f('string', '0+', { nullable: '0+', default: null }),
    /** Empty if the source was not reached. */
    sourceClusterId: f('string', '0+'),
    notes: f(array(MirrorNote), '0+'),
    /** The topics that would be copied, or promoted. Only the latter have ids. */
    topics: f(array(MirrorTopicId), '0+'),
    partitionCount: f('int32', '0+'),
    /** The sum of the partitions' ranges of offsets. */
    offsetCount: f('int64', '0+'),
    groupCount: f('int32', '0+'),
  },
);
export type CheckMirrorResponse = Infer<typeof CheckMirrorResponse>;

export const CHECK_MIRROR = { request: CheckMirrorRequest, response: CheckMirrorResponse };

import { MirrorSelection, MirrorTopicId } from '../mirror-structs.ts';
import { array, f, message, type Infer } from '../schema.ts';

export type MirrorAction = 'create' | 'select' | 'pause' | 'resume' | 'promote' | 'recopy' | 'delete';

/** An Odradek-only API for an operator's changes to a mirror. A request may be repeated. */
export const AlterMirrorRequest = message(
  'AlterMirrorRequest',
  { kind: 'request', apiKey: 30_007, versions: '0', flexible: '0+', listeners: ['broker', 'controller'] },
  {
    name: f('string', '0+'),
    /** The client draws it for `create`. It keeps a late request away from a later mirror of the same name. */
    mirrorId: f('uuid', '0+'),
    /** A {@link MirrorAction}. */
    action: f('string', '0+'),
    timeoutMs: f('int32', '0+'),
    /** For `create`. */
    sourceClusterId: f('string', '0+'),
    /** For `create` and `select`. */
    selection: f(MirrorSelection, '0+'),
    /** The copies to promote or to discard. Null stands for all that the mirror has. */
    topics: f(array(MirrorTopicId), '0+', { nullable: '0+' }),
    /** For `promote`: the mirror ends. It must have no other copies than `topics`. */
    isLast: f('bool', '0+'),
    /**
     * The revision of the mirror that the client has seen; -1 for any. If the mirror has another one, the request may
     * be late, and gets INVALID_UPDATE_VERSION.
     */
    revision: f('int32', '0+', { tag: 0, tagged: '0+', default: -1 }),
  },
);
export type AlterMirrorRequest = Infer<typeof AlterMirrorRequest>;

export const AlterMirrorResponse = message(
  'AlterMirrorResponse',
  { kind: 'response', apiKey: 30_007, versions: '0', flexible: '0+' },
  {
    throttleTimeMs: f('int32', '0+'),
    errorCode: f('int16', '0+'),
    errorMessage: f('string', '0+', { nullable: '0+', default: null }),
  },
);
export type AlterMirrorResponse = Infer<typeof AlterMirrorResponse>;

export const ALTER_MIRROR = { request: AlterMirrorRequest, response: AlterMirrorResponse };

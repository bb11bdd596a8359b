import { ByteReader } from '../../base/bytes/byte-reader.ts';
import { messagePath, messagesAt, startsWithShortPath } from '../frame.ts';
import { DEPTH_MAX } from '../limits.ts';
import { ifWellFormed } from '../malformed.ts';
import type { DeclaredMessage, ProtobufField, ProtobufMessage } from '../protobuf-schema.ts';
import { WireType } from '../protobuf-wire.ts';
import { type BytesCheck, type ByteWalk, MISFIT } from './byte-walk.ts';
import { BUILT_IN } from '../protobuf-symbols.ts';

/** An attempt with a message, or the set of its required fields, costs as much time as this many values. */
const MESSAGE_STEPS = 10;
/** A built-in type without fields may lack its file, so it may have any fields. */
const OPEN: ProtobufMessage = { name: 'google.', fields: new Map(), isMapEntry: false };

/**
 * Checks Protobuf's wire format without decoding it. The id of a record names the schema of its writer, so a field that
 * the schema lacks is a misfit. An enum may have any number, and the payload of an `Any` is not opened.
 */
export class ProtobufCheck implements BytesCheck {
  private readonly declared: readonly DeclaredMessage[];
  private readonly topLevel: readonly ProtobufMessage[];

  constructor(declared: readonly DeclaredMessage[]) {
    this.declared = declared;
    this.topLevel = declared.map(each => each.message);
  }

  fits(walk: ByteWalk, start: number, path: Buffer | undefined): boolean {
    const { buffer, end } = walk;
    const first = this.topLevel[0];
    if (path !== undefined) {
      const isFirst = path.length === 0 || path[0] === 0;
      return isFirst ? fitsMessage(walk, first, start) : this.fitsAt(walk, new ByteReader(path), start);
    }
    if (start < end && buffer[start] === 0) return fitsMessage(walk, first, start + 1);
    if (startsWithShortPath(buffer, start, end)) return this.fitsAt(walk, new ByteReader(buffer, start, end));
    // Without a path, the bytes may be any top-level message. The first is tried again, to report its misfit.
    for (const message of this.topLevel) if (fitsMessage(walk, message, start)) return true;
    return this.fitsAt(walk, new ByteReader(buffer, start, end)) || fitsMessage(walk, first, start);
  }

  /** Without a `start`, the message follows the path. */
  private fitsAt(walk: ByteWalk, path: ByteReader, start?: number): boolean {
    const messages = ifWellFormed(() => messagesAt(this.declared, messagePath(path)));
    // An error costs as much time as many values.
    walk.steps += messages === undefined ? 1000 : MESSAGE_STEPS * messages.length;
    if (messages === undefined) return walk.refuse('has indexes that name no message of its schema');
    // The likeliest message is tried last, so that its misfit is reported.
    return messages.reverse().some(each => fitsMessage(walk, each, start ?? path.position));
  }
}

/** Whether the bytes of `walk` from `start` on are this message. */
export function fitsMessage(walk: ByteWalk, message: ProtobufMessage | undefined, start: number): boolean {
  if (message === undefined) return walk.refuse('has a schema without messages');
  walk.steps += MESSAGE_STEPS + ((walk.end - start) >> 1);
  if (walk.steps <= walk.stepsMax) return walkMessage(walk, message, start, walk.end, 0, 0) !== MISFIT;
  return walk.refuse('does not say which of the many messages of its schema it is');
}

/** Passes the fields up to `end`, or for a group up to its `endTag`, which is 0 for other messages. */
function walkMessage(
  walk: ByteWalk,
  message: ProtobufMessage,
  start: number,
  end: number,
  endTag: number,
  depth: number,
): number {
  if (depth > DEPTH_MAX) return walk.fail(`is nested more than ${DEPTH_MAX} levels deep`);
  const { name, fields, required } = message;
  const seen = required?.length ? new Set<ProtobufField>() : undefined;
  if (seen !== undefined && (walk.steps += MESSAGE_STEPS) > walk.stepsMax)
    return walk.fail('has too many values for its size');
  let at = start;
  while (at < end || endTag !== 0) {
    at = walk.varint(at, end);
    if (at === MISFIT) return MISFIT;
    const tag = walk.value;
    if (tag === endTag && endTag !== 0) break;
    const field = fields.get(tag >>> 3);
    if (field === undefined && (fields.size > 0 || !BUILT_IN.test(name) || tag >>> 3 === 0))
      return walk.fail(`has a field ${tag >>> 3}, which its message lacks`);
    if (field?.isRequired) seen!.add(field);
    at = walkField(walk, field, tag, at, end, depth);
    if (at === MISFIT) return walk.failIn(`.${field?.name ?? tag >>> 3}`);
  }
  if (seen === undefined || seen.size === required!.length) return at;
  walk.fail('is missing');
  return walk.failIn(`.${required!.find(field => !seen.has(field))!.name}`);
}

function walkField(
  walk: ByteWalk,
  field: ProtobufField | undefined,
  tag: number,
  start: number,
  end: number,
  depth: number,
): number {
  const wireType = tag & 7;
  const wanted = field?.wireType ?? wireType;
  const isPacked = wireType !== wanted;
  const isScalar = wanted !== WireType.BYTES && wanted !== WireType.GROUP;
  if (isPacked && !(wireType === WireType.BYTES && isScalar && field!.isRepeated))
    return walk.fail(`has the wire type ${wireType}, and its type needs ${wanted}`);
  if (wireType === WireType.GROUP)
    return walkMessage(walk, field?.message ?? OPEN, start, end, tag + 1, depth + 1);
  if (wireType !== WireType.BYTES) return walkScalar(walk, wireType, start, end);
  let at = walk.varint(start, end);
  if (at === MISFIT) return MISFIT;
  if (walk.value < 0 || walk.value > end - at) return walk.cutOff();
  const fieldEnd = at + walk.value;
  if (field?.message !== undefined) return walkMessage(walk, field.message, at, fieldEnd, 0, depth + 1);
  if (!isPacked) return field?.type === 'string' ? walk.text(at, fieldEnd) : fieldEnd;
  while (at !== MISFIT && at < fieldEnd) at = walkScalar(walk, wanted, at, fieldEnd);
  return at;
}

function walkScalar(walk: ByteWalk, wireType: number, at: number, end: number): number {
  if (wireType === WireType.VARINT) return walk.varlong(at, end);
  if (wireType !== WireType.FIXED32 && wireType !== WireType.FIXED64)
    return walk.fail(`has the wire type ${wireType}`);
  const size = wireType === WireType.FIXED32 ? 4 : 8;
  return size <= end - at ? at + size : walk.cutOff();
}

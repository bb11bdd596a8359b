import { ByteReader, MalformedError } from '../../base/bytes/byte-reader.ts';
import { messagePath, messagesAt, startsWithShortPath } from '../frame.ts';
import { DEPTH_MAX } from '../limits.ts';
import {
  allMessages,
  type DeclaredMessage,
  type ProtobufField,
  type ProtobufMessage,
} from '../protobuf-schema.ts';
import { WireType } from '../protobuf-wire.ts';
import { type BytesCheck, type ByteWalk, MISFIT } from './byte-walk.ts';
import { BUILT_IN } from '../protobuf-symbols.ts';

/** An attempt with a message, or the set of its required fields, costs as much time as this many values. */
const MESSAGE_STEPS = 10;

interface Message {
  readonly fields: Map<number, Field>;
  readonly required: Field[];
  /** Its fields are not known, so it may have any. */
  readonly isOpen: boolean;
}

interface Field {
  /** The path of the field, as `.name`. */
  readonly label: string;
  readonly wireType: number;
  readonly isText: boolean;
  readonly isRepeated: boolean;
  readonly isRequired: boolean;
  readonly message: Message | undefined;
}

const OPEN: Message = { fields: new Map(), required: [], isOpen: true };

/**
 * Checks Protobuf's wire format without decoding it. The id of a record names the schema of its writer, so a field that
 * the schema lacks is a misfit. An enum may have any number, and the payload of an `Any` is not opened.
 */
export class ProtobufCheck implements BytesCheck {
  private readonly declared: readonly DeclaredMessage[];
  private readonly messages = new Map<ProtobufMessage, Message>();

  constructor(declared: readonly DeclaredMessage[]) {
    this.declared = declared;
    for (const message of [...declared.map(each => each.message), ...allMessages(declared)])
      this.messageFor(message);
    // The loop also visits the messages that it adds.
    for (const [{ fields, isMapEntry }, message] of this.messages) {
      for (const [number, field] of fields) {
        const own = this.fieldOf(field, isMapEntry ? `.${number === 1 ? 'key' : 'value'}` : `.${field.name}`);
        message.fields.set(number, own);
        if (own.isRequired) message.required.push(own);
      }
    }
  }

  fits(walk: ByteWalk, start: number, path: Buffer | undefined): boolean {
    const { buffer, end } = walk;
    if (path !== undefined) {
      const isFirst = path.length === 0 || path[0] === 0;
      return isFirst
        ? this.fitsMessage(walk, this.first(walk), start)
        : this.fitsAt(walk, new ByteReader(path), start);
    }
    if (start < end && buffer[start] === 0) return this.fitsMessage(walk, this.first(walk), start + 1);
    if (startsWithShortPath(buffer, start, end)) return this.fitsBehindPath(walk, start);
    // Without a path, the bytes may be any top-level message. The misfit of the first one is reported.
    if (this.fitsMessage(walk, this.first(walk), start)) return true;
    const { field, problem } = walk;
    for (let index = 1; index < this.declared.length; index++)
      if (this.fitsMessage(walk, this.declared[index]!.message, start)) return true;
    if (this.fitsBehindPath(walk, start)) return true;
    walk.fail(problem);
    walk.failIn(field);
    return false;
  }

  private fitsBehindPath(walk: ByteWalk, start: number): boolean {
    return this.fitsAt(walk, new ByteReader(walk.buffer, start, walk.end));
  }

  /** Without a `start`, the message follows the path. */
  private fitsAt(walk: ByteWalk, path: ByteReader, start?: number): boolean {
    let messages: ProtobufMessage[];
    try {
      messages = messagesAt(this.declared, messagePath(path));
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      // An error costs as much time as many values.
      walk.steps += 1000;
      walk.fail('has indexes that name no message of its schema');
      return false;
    }
    const from = start ?? path.position;
    walk.steps += MESSAGE_STEPS * messages.length;
    if (this.fitsMessage(walk, messages[0], from)) return true;
    const { field, problem } = walk;
    if (messages.slice(1).some(each => this.fitsMessage(walk, each, from))) return true;
    walk.fail(problem);
    walk.failIn(field);
    return false;
  }

  fitsMessage(walk: ByteWalk, message: ProtobufMessage | undefined, start: number): boolean {
    if (message === undefined) return false;
    walk.steps += MESSAGE_STEPS + ((walk.end - start) >> 1);
    if (walk.steps <= walk.stepsMax)
      return walkMessage(walk, this.messages.get(message)!, start, walk.end, 0, 0) !== MISFIT;
    walk.fail('does not say which of the many messages of its schema it is');
    return false;
  }

  private first(walk: ByteWalk): ProtobufMessage | undefined {
    if (this.declared.length === 0) walk.fail('has a schema without messages');
    return this.declared[0]?.message;
  }

  private messageFor(source: ProtobufMessage): Message {
    let message = this.messages.get(source);
    if (message === undefined) {
      const isOpen = source.fields.size === 0 && BUILT_IN.test(source.name);
      this.messages.set(source, (message = { fields: new Map(), required: [], isOpen }));
    }
    return message;
  }

  private fieldOf({ type, isRepeated, isRequired, isGroup }: ProtobufField, label: string): Field {
    const message = typeof type === 'string' || type instanceof Map ? undefined : this.messageFor(type);
    let wireType: number = WireType.VARINT;
    if (message !== undefined) wireType = isGroup ? WireType.GROUP : WireType.BYTES;
    else if (type === 'string' || type === 'bytes') wireType = WireType.BYTES;
    else if (type === 'float' || type === 'fixed32' || type === 'sfixed32') wireType = WireType.FIXED32;
    else if (type === 'double' || type === 'fixed64' || type === 'sfixed64') wireType = WireType.FIXED64;
    return { label, wireType, isText: type === 'string', isRepeated, isRequired, message };
  }
}

/** Passes the fields up to `end`, or for a group up to its `endTag`, which is 0 for other messages. */
function walkMessage(
  walk: ByteWalk,
  message: Message,
  start: number,
  end: number,
  endTag: number,
  depth: number,
): number {
  if (depth > DEPTH_MAX) return walk.fail(`is nested more than ${DEPTH_MAX} levels deep`);
  const seen = message.required.length === 0 ? undefined : new Set<Field>();
  if (seen !== undefined && (walk.steps += MESSAGE_STEPS) > walk.stepsMax)
    return walk.fail('has too many values for its size');
  let at = start;
  while (at < end || endTag !== 0) {
    at = walk.varint(at, end);
    if (at === MISFIT) return MISFIT;
    const tag = walk.value;
    if (tag === endTag && endTag !== 0) break;
    const field = message.fields.get(tag >>> 3);
    if (field === undefined && (!message.isOpen || tag >>> 3 === 0))
      return walk.fail(`has a field ${tag >>> 3}, which its message lacks`);
    if (field?.isRequired) seen!.add(field);
    at = walkField(walk, field, tag, at, end, depth);
    if (at === MISFIT) return walk.failIn(field?.label ?? `.${tag >>> 3}`);
  }
  if (seen === undefined || seen.size === message.required.length) return at;
  walk.fail('is missing');
  return walk.failIn(message.required.find(field => !seen.has(field))!.label);
}

function walkField(
  walk: ByteWalk,
  field: Field | undefined,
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
  if (!isPacked) return field?.isText ? walk.text(at, fieldEnd) : fieldEnd;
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

import type { AvroType } from '../avro-schema.ts';
import { DEPTH_MAX } from '../limits.ts';
import { type BytesCheck, type ByteWalk, MISFIT } from './byte-walk.ts';

const [STRING, LONG, INT, FIXED, BOOLEAN, BYTES, ENUM, RECORD, ARRAY, MAP, UNION] = [
  0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10,
] as const;

/** Larger than any record, and still a small integer to V8. */
const NOT_SMALL = 0x3fff_ffff;

/** A type. All have one shape, so that the walk stays monomorphic. */
interface Step {
  readonly kind: number;
  /** The bytes of a type of fixed size, or the number of symbols. */
  readonly size: number;
  /** The fields of a record, the branches of a union, or the one type of the items. */
  readonly inner: Step[];
  /** The path of each field, as `.name`. */
  readonly labels: readonly string[];
}

const KINDS: Readonly<Record<AvroType['kind'], readonly [kind: number, size?: number]>> = {
  null: [FIXED],
  boolean: [BOOLEAN],
  int: [INT],
  long: [LONG],
  float: [FIXED, 4],
  double: [FIXED, 8],
  bytes: [BYTES],
  string: [STRING],
  fixed: [FIXED],
  enum: [ENUM],
  record: [RECORD],
  array: [ARRAY],
  map: [MAP],
  union: [UNION],
};

/** Checks Avro's binary encoding without decoding it. Logical types count as the types below them. */
export class AvroCheck implements BytesCheck {
  /** Holds the schema's type as its only item; `undefined` if any bytes fit. */
  private readonly root: Step | undefined;

  constructor(type: AvroType) {
    // Confluent's serializers write a value of the type `bytes` without its length.
    if (type.kind === 'bytes') this.root = undefined;
    else
      this.root = stepOf(
        type.kind === 'record' ? type : { kind: 'array', items: type, properties: new Map() },
      );
  }

  fits(walk: ByteWalk, start: number): boolean {
    if (this.root === undefined) return true;
    const at = walkInner(walk, this.root, start, 0);
    if (at === walk.end) return true;
    return at !== MISFIT && walk.refuse(`has ${walk.end - at} bytes after its end`);
  }
}

/** Uses no recursion, because named types can form chains of any length. */
function stepOf(root: AvroType): Step {
  const steps = new Map<AvroType, Step>();
  const stepFor = (type: AvroType): Step => {
    let step = steps.get(type);
    if (step !== undefined) return step;
    const [kind, ownSize = 0] = KINDS[type.kind];
    const size = type.kind === 'enum' ? type.symbols.length : type.kind === 'fixed' ? type.size : ownSize;
    const labels = type.kind === 'record' ? type.fields.map(({ name }) => `.${name}`) : [];
    step = { kind, size: Math.min(size, NOT_SMALL), inner: [], labels };
    steps.set(type, step);
    return step;
  };
  const first = stepFor(root);
  for (const [type, { inner }] of steps) {
    if (type.kind === 'record') for (const field of type.fields) inner.push(stepFor(field.type));
    else if (type.kind === 'union') for (const branch of type.branches) inner.push(stepFor(branch));
    else if ('items' in type) inner.push(stepFor(type.items));
  }
  return first;
}

/** Passes one value of each inner type of `outer`: the fields of a record, or one item. */
function walkInner(walk: ByteWalk, outer: Step, start: number, depth: number): number {
  const { buffer, end } = walk;
  const { inner } = outer;
  walk.steps += inner.length + 1;
  if (walk.steps > walk.stepsMax) return walk.fail('has too many values for its size');
  if (depth > DEPTH_MAX) return walk.fail(`is nested more than ${DEPTH_MAX} levels deep`);
  let at = start;
  for (let index = 0; index < inner.length; index++) {
    let step = inner[index]!;
    // Most branches, lengths and symbols take one byte. They are read here, which saves the calls.
    let byte = at < end ? buffer[at]! : 0xff;
    if (step.kind === UNION && (byte & 0x81) === 0 && byte >> 1 < step.inner.length) {
      step = step.inner[byte >> 1]!;
      byte = ++at < end ? buffer[at]! : 0xff;
    }
    const { kind } = step;
    const small = (byte & 0x81) === 0 ? byte >> 1 : NOT_SMALL;
    if (kind === STRING && small < end - at && walk.isAscii(at + 1, at + 1 + small)) at += 1 + small;
    else if (kind === FIXED && step.size <= end - at) at += step.size;
    else if (kind === ENUM && small < step.size) at++;
    else {
      at = kind === LONG ? walk.varlong(at, end) : walkValue(walk, step, at, depth);
      if (at === MISFIT) return walk.failIn(outer.labels[index] ?? '');
    }
  }
  return at;
}

function walkValue(walk: ByteWalk, step: Step, start: number, depth: number): number {
  const { end } = walk;
  switch (step.kind) {
    case INT:
      return walk.varint(start, end);
    case RECORD:
      return walkInner(walk, step, start, depth + 1);
    case ARRAY:
    case MAP:
      return walkBlocks(walk, step, start, depth + 1);
    case BOOLEAN:
      if (start >= end) return walk.cutOff();
      return walk.buffer[start]! <= 1 ? start + 1 : walk.fail('is not a boolean');
    case STRING:
    case BYTES:
      return walkSized(walk, start, step.kind === STRING);
    case LONG:
      return walk.varlong(start, end);
    case FIXED:
      return step.size <= end - start ? start + step.size : walk.cutOff();
  }
  const at = walk.varint(start, end);
  if (at === MISFIT) return MISFIT;
  const chosen = zigzag(walk.value);
  if (step.kind === ENUM) return chosen >= 0 && chosen < step.size ? at : noSuch(walk, 'symbol', 'enum');
  const branch = step.inner[chosen];
  return branch === undefined ? noSuch(walk, 'branch', 'union') : walkValue(walk, branch, at, depth);
}

function zigzag(raw: number): number {
  return (raw >>> 1) ^ -(raw & 1);
}

function noSuch(walk: ByteWalk, what: string, type: string): number {
  return walk.fail(`has the ${what} ${zigzag(walk.value)}, which its ${type} lacks`);
}

function walkSized(walk: ByteWalk, start: number, isText: boolean): number {
  const at = walk.varint(start, walk.end);
  if (at === MISFIT) return MISFIT;
  const size = zigzag(walk.value);
  if (size < 0) return walk.fail('has a negative length');
  if (size > walk.end - at) return walk.cutOff();
  return isText ? walk.text(at, at + size) : at + size;
}

/** A block starts with its count. A negative count is followed by the block's size, by which readers skip it. */
function walkBlocks(walk: ByteWalk, step: Step, start: number, depth: number): number {
  for (let at = start, index = 0; ;) {
    at = walk.varint(at, walk.end);
    if (at === MISFIT || walk.value === 0) return at;
    const count = zigzag(walk.value);
    if (count < 0) at = walk.varint(at, walk.end);
    if (at === MISFIT) return MISFIT;
    const blockEnd = at + zigzag(walk.value);
    for (let left = Math.abs(count); left > 0; left--, index++) {
      if (step.kind === MAP) at = walkSized(walk, at, true);
      if (at !== MISFIT) at = walkInner(walk, step, at, depth);
      if (at === MISFIT) return walk.failIn(`[${index}]`);
    }
    if (count < 0 && at !== blockEnd) return walk.fail('has a block with a wrong size');
  }
}

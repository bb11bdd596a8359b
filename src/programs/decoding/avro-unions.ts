/* The names of the branches of an Avro union, and the order in which a value tries them. */
import type { AvroType, AvroUnion } from '../../common/schemas/avro-schema.ts';
import { isTime } from './avro-scalars.ts';

const KINDS = [
  'null',
  'boolean',
  'int',
  'long',
  'enum',
  'string',
  'fixed',
  'bytes',
  'double',
  'float',
  'array',
  'map',
  'record',
];
const ranks = new WeakMap<AvroUnion, readonly AvroType[]>();

/** The branches in the order of preference: of those that take a value, the first loses least. */
export function ranked(union: AvroUnion): readonly AvroType[] {
  let branches = ranks.get(union);
  if (branches === undefined) {
    const rank = (type: AvroType): number =>
      isDuration(type)
        ? KINDS.length
        : isTimeType(type)
          ? KINDS.indexOf('long') + 0.5
          : KINDS.indexOf(type.kind);
    branches = [...union.branches].sort((a, b) => rank(a) - rank(b));
    ranks.set(union, branches);
  }
  return branches;
}

export function isTimeType(type: AvroType): boolean {
  return (type.kind === 'int' || type.kind === 'long') && isTime(type);
}

export function isDuration(type: AvroType): boolean {
  return type.kind === 'fixed' && type.logicalType === 'duration' && type.size === 12;
}

/** Avro's own name of a branch. If two branches share it, one with a logical type has the name of that. */
export function branchName({ branches }: AvroUnion, branch: AvroType): string {
  if ('name' in branch) return branch.name;
  const logicalType = 'logicalType' in branch ? branch.logicalType : undefined;
  return logicalType !== undefined && branches.some(each => each !== branch && each.kind === branch.kind)
    ? logicalType
    : branch.kind;
}

export function branchNamed(union: AvroUnion, name: unknown): AvroType | undefined {
  return typeof name === 'string' ? union.branches.find(each => branchName(union, each) === name) : undefined;
}

/** A quick test of the JSON of a string or a number. If it is false, no value of the type is shown like this. */
export function mayBeShownAs(type: AvroType, json: string): boolean {
  const isString = json.startsWith('"');
  switch (type.kind) {
    case 'int':
    case 'long':
      return isString ? isTime(type) && /^"\d\d(:|\d\d-)/.test(json) : /^-?\d+$/.test(json);
    case 'float':
    case 'double':
      return !isString || /^"(NaN|-?Infinity)"$/.test(json);
    case 'bytes':
    case 'fixed':
      return isString || type.logicalType === 'decimal';
    default:
      return isString && (type.kind === 'string' || type.kind === 'enum');
  }
}

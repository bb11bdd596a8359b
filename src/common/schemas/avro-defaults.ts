import { floatText } from '../base/text/float-text.ts';
import { isList, isObject, isWhole, type JsonInput, JsonNumber } from './json-input.ts';
import { checkDepth, WorkLimit } from './limits.ts';
import type { AvroType } from './avro-schema.ts';

/** The defaults of the fields of one schema. Unions of records can make their check long, so it has a limit. */
export class AvroDefaults {
  private readonly work = WorkLimit.steps('checking the defaults');

  /** Like Java's Avro, it takes any string for an enum or a fixed, and any branch of a union. */
  fits(type: AvroType, value: JsonInput | undefined, depth = 0): boolean {
    this.work.spend();
    checkDepth(depth / 2);
    switch (type.kind) {
      case 'null':
        return value === null;
      case 'boolean':
        return typeof value === 'boolean';
      case 'int':
      case 'long':
        return (
          value instanceof JsonNumber &&
          value.text.length <= 20 &&
          isWhole(value) &&
          BigInt.asIntN(type.kind === 'int' ? 32 : 64, value.unscaled) === value.unscaled
        );
      case 'float':
      case 'double':
        return value instanceof JsonNumber;
      case 'array':
        return isList(value) && value.every(each => this.fits(type.items, each, depth + 1));
      case 'map':
        if (!isObject(value)) return false;
        for (const each of value.values()) if (!this.fits(type.items, each, depth + 1)) return false;
        return true;
      case 'union':
        return type.branches.some(each => this.fits(each, value, depth + 1));
      case 'record':
        if (!isObject(value)) return false;
        for (const { name, type: inner, fallback } of type.fields) {
          if (!this.fits(inner, value.has(name) ? value.get(name) : fallback, depth + 1)) return false;
        }
        return true;
      default:
        return typeof value === 'string';
    }
  }

  /** Writes each number as its type holds it: the `0` of a double becomes `0.0`. */
  normalized(type: AvroType | undefined, value: JsonInput): JsonInput {
    if (type?.kind === 'union') {
      const branch = type.branches.find(each => this.fits(each, value));
      return this.normalized(branch, value);
    }
    if (type?.kind === 'array' && isList(value)) return value.map(each => this.normalized(type.items, each));
    if ((type?.kind === 'map' || type?.kind === 'record') && isObject(value)) {
      const typeOf = (name: string) => (type.kind === 'record' ? type.byName.get(name)?.type : type.items);
      return new Map(Array.from(value, ([name, each]) => [name, this.normalized(typeOf(name), each)]));
    }
    if (!(value instanceof JsonNumber) || (type?.kind !== 'float' && type?.kind !== 'double')) return value;
    const float = Math.fround(Number(value.text));
    if (type.kind === 'float' && Number.isFinite(float) && float !== 0) {
      this.work.spend(20);
      return new JsonNumber(floatText(float));
    }
    return isWhole(value) && Number.isFinite(Number(value.text)) ? new JsonNumber(`${value.text}.0`) : value;
  }
}

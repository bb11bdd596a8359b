import { ByteReader, MalformedError } from '../../common/base/bytes/byte-reader.ts';
import type { AvroType, AvroUnion } from '../../common/schemas/avro-schema.ts';
import { checkDepth, checkParsedSize, OutputLimit } from '../../common/schemas/limits.ts';
import { isReadAs } from './avro-bytes.ts';
import { bytesJson, integerJson } from './avro-scalars.ts';
import { branchName, branchNamed, isDuration } from './avro-unions.ts';
import { doubleJson, floatJson, TYPE_MEMBER, withTypeName } from './scalar-json.ts';

const TYPE_LABEL = `"${TYPE_MEMBER}":`;

/**
 * Decodes Avro's binary encoding to JSON. A union is shown as its value, with its branch where it could pass for
 * another value. Bytes are shown in base64. Throws `MalformedError`, also if bytes are left over.
 */
export function avroJson(type: AvroType, bytes: Buffer): string {
  checkParsedSize(bytes.length);
  const reader = new AvroReader(bytes);
  const json = reader.json(type, 0);
  if (reader.remaining > 0) throw new MalformedError(`${reader.remaining} bytes follow its end`);
  return json;
}

class AvroReader extends ByteReader {
  private readonly limit = new OutputLimit();
  /** Limits the work of telling the branches of unions apart. */
  private readonly branchLimit = new OutputLimit();

  json(type: AvroType, depth: number): string {
    this.limit.countValue();
    checkDepth(depth);
    switch (type.kind) {
      case 'null':
        return 'null';
      case 'boolean':
        return this.chosen(['false', 'true'], this.int8(), 'boolean');
      case 'int':
      case 'long':
        return integerJson(type.kind === 'int' ? this.varint() : this.varlong(), type);
      case 'float':
        return floatJson(this.buffer.readFloatLE(this.skip(4)));
      case 'double':
        return doubleJson(this.buffer.readDoubleLE(this.skip(8)));
      case 'string':
        return this.string();
      case 'bytes':
        return this.limit.counted(bytesJson(this.view(this.varint()), type));
      case 'fixed':
        return this.limit.counted(bytesJson(this.view(type.size), type));
      case 'enum':
        return this.limit.counted(this.chosen(type.symbols, this.varint(), 'symbol'));
      case 'union':
        return this.union(type, depth);
      case 'array':
        return `[${this.blocks(type.items, false, depth)}]`;
      case 'map':
        return `{${this.blocks(type.items, true, depth)}}`;
      case 'record': {
        let fields = '';
        for (const { label, type: fieldType } of type.fields) {
          fields += `${fields === '' ? '' : ','}${this.limit.counted(label)}${this.json(fieldType, depth + 1)}`;
        }
        return `{${fields}}`;
      }
    }
  }

  private union(union: AvroUnion, depth: number): string {
    const branch = this.chosen(union.branches, this.varint(), 'branch of a union');
    const withBranch = (json: string): string =>
      withTypeName(this.limit.counted(branchName(union, branch)), `{"value":${json}}`);
    if (branch.kind === 'map') {
      let seemsNamed = false;
      const entries = this.blocks(branch.items, true, depth, name => {
        this.branchLimit.countValue(union.branches.length);
        seemsNamed = branchNamed(union, JSON.parse(name)) !== undefined;
      });
      return seemsNamed ? withBranch(`{${entries}}`) : `{${entries}}`;
    }
    const json = this.json(branch, depth);
    if (branch.kind === 'record')
      return union.namesRecords ? withTypeName(this.limit.counted(branch.name), json) : json;
    if (branch.kind === 'null' || branch.kind === 'boolean' || branch.kind === 'array') return json;
    if (union.branches.every(each => each === branch || each.kind === 'null')) return json;
    if (isDuration(branch)) {
      const isObject = (each: AvroType): boolean =>
        each.kind === 'record' || each.kind === 'map' || isDuration(each);
      return union.branches.some(each => each !== branch && isObject(each)) ? withBranch(json) : json;
    }
    const isWhole = (branch.kind === 'float' || branch.kind === 'double') && /^-?\d+$/.test(json);
    const forms = isWhole ? [json, `${json}.0`] : [json];
    // Base64 must not pass for text. Other values mean the same in each branch that shows them alike.
    const isBase64 = (branch.kind === 'bytes' || branch.kind === 'fixed') && branch.logicalType === undefined;
    if (!isWhole && !isBase64) return json;
    const exact = forms.find(form => isReadAs(union, branch, form, this.branchLimit));
    return exact ?? (isBase64 ? withBranch(json) : json);
  }

  private string(): string {
    const size = this.varint();
    const start = this.skip(size);
    return JSON.stringify(this.buffer.toString('utf8', start, start + size));
  }

  private chosen<T>(choices: readonly T[], index: number, what: string): T {
    const choice = choices[index];
    if (choice === undefined) throw new MalformedError(`there is no ${what} with the number ${index}`);
    return choice;
  }

  /**
   * A block starts with its count. A negative count is followed by the block's size in bytes. `onTypeName` gets the
   * JSON of a string under the key `@type`.
   */
  private blocks(
    items: AvroType,
    hasKeys: boolean,
    depth: number,
    onTypeName?: (json: string) => void,
  ): string {
    let entries = '';
    for (let count = this.varint(); count !== 0; count = this.varint()) {
      if (count < 0) this.varlong();
      for (let left = Math.abs(count); left > 0; left--) {
        const label = hasKeys ? `${this.string()}:` : '';
        const json = this.json(items, depth + 1);
        if (label === TYPE_LABEL && json.startsWith('"')) onTypeName?.(json);
        entries += `${entries === '' ? '' : ','}${label}${json}`;
      }
    }
    return entries;
  }
}

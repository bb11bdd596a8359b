import { extname, join } from 'node:path';
import { MalformedError } from '../../common/base/bytes/byte-reader.ts';
import { ToolError } from '../../common/base/tool-error.ts';
import { strictText } from '../../common/config/properties/text-encoding.ts';
import type { Disk } from '../../common/runtime/runtime.ts';
import type { AvroType, NamedType } from '../../common/schemas/avro-schema.ts';
import { parseAvroSchema, UnknownAvroName } from '../../common/schemas/avro-parser.ts';
import { SCHEMA_BYTES_MAX } from '../../common/schemas/limits.ts';
import { orMalformed } from '../../common/schemas/malformed.ts';
import {
  allMessages,
  parseProtobufSchemas,
  type ProtobufMessage,
} from '../../common/schemas/protobuf-schema.ts';
import type { SchemaSource } from '../../common/schemas/schema-source.ts';

const EXTENSIONS = ['.avsc', '.proto'];
const FOLDER_DEPTH_MAX = 20;

/** The types of schema files, by their full names. */
export interface FileSchemas {
  readonly avro: ReadonlyMap<string, AvroType>;
  /** The Avro types that cannot be used, with the reason: files define them, or a part of them, in different ways. */
  readonly avroConflicts: ReadonlyMap<string, string>;
  readonly protobuf: ReadonlyMap<string, ProtobufMessage>;
}

/** Reads `.avsc` and `.proto` files, and all such files below folders. Paths are absolute. Throws `ToolError`. */
export function readSchemaFiles(disk: Disk, paths: readonly string[]): FileSchemas {
  const files = [...new Set(paths.flatMap(path => onDisk(path, () => filesAt(disk, path))))];
  const sources = (extension: string): SchemaSource[] =>
    files
      .filter(path => extname(path) === extension)
      .map(path => ({ name: path, text: onDisk(path, () => readSchema(disk, path)) }));
  return { ...avroTypes(sources('.avsc')), protobuf: protobufMessages(sources('.proto')) };
}

function onDisk<T>(path: string, run: () => T): T {
  try {
    return run();
  } catch (error) {
    throw new ToolError(`${path}: ${(error as Error).message}`);
  }
}

function filesAt(disk: Disk, path: string): string[] {
  const stat = disk.statSync(path);
  if (stat === undefined) throw new Error('there is no such file or folder');
  const files = (stat.isDirectory ? filesBelow(disk, path, 0) : [path]).filter(each =>
    EXTENSIONS.includes(extname(each)),
  );
  if (files.length === 0) throw new Error('it must be an .avsc or .proto file, or a folder with such files');
  return files;
}

function filesBelow(disk: Disk, folder: string, depth: number): string[] {
  if (depth > FOLDER_DEPTH_MAX) return [];
  return disk
    .readDirectorySync(folder)
    .filter(({ name }) => !name.startsWith('.'))
    .flatMap(({ name, isDirectory }) =>
      isDirectory ? filesBelow(disk, join(folder, name), depth + 1) : [join(folder, name)],
    )
    .sort();
}

function readSchema(disk: Disk, path: string): string {
  if ((disk.statSync(path)?.size ?? 0) > SCHEMA_BYTES_MAX) throw new Error('a schema may have 1 MiB at most');
  return strictText(disk.readFileSync(path));
}

/** The files may come in any order: a file that needs a type of a later file is parsed again after it. */
function avroTypes(sources: readonly SchemaSource[]): Omit<FileSchemas, 'protobuf'> {
  let named = new Map<string, NamedType>();
  const files = new Map<AvroType, string>();
  const twice = new Map<string, string>();
  for (let open = sources; open.length > 0;) {
    const waiting: SchemaSource[] = [];
    for (const source of open) {
      const extended = new Map(named);
      const parsed = orMalformed(() => parseAvroSchema(source.text, extended));
      if (parsed instanceof MalformedError) {
        if (parsed instanceof UnknownAvroName && waiting.push(source) < open.length) continue;
        throw new ToolError(`${source.name}: ${parsed.message}`);
      }
      for (const [name, type] of extended) {
        const earlier = named.get(name);
        if (earlier === type) continue;
        files.set(type, source.name);
        if (earlier === undefined || shapeOf(earlier) === shapeOf(type)) continue;
        twice.set(name, `${files.get(earlier)} and ${source.name} define ${name} in different ways`);
      }
      named = extended;
    }
    open = waiting;
  }
  const avroConflicts = new Map(twice);
  for (const [name, type] of twice.size === 0 ? [] : named) {
    // A type may use the definition that its own file has.
    shapeOf(type, (outer, inner) => {
      if (twice.has(inner.name) && files.get(inner) !== files.get(outer))
        avroConflicts.set(name, twice.get(inner.name)!);
    });
  }
  return { avro: named, avroConflicts };
}

/** A text that is equal for types that read bytes alike. `onUse` gets each named type with the record that uses it. */
function shapeOf(root: AvroType, onUse?: (outer: AvroType, inner: NamedType) => void): string {
  const seen = new Set<AvroType>();
  const shape = (type: AvroType, outer: AvroType): unknown => {
    if ('name' in type) {
      onUse?.(outer, type);
      if (seen.has(type)) return type.name;
      seen.add(type);
    }
    if (type.kind === 'record')
      return [type.name, type.fields.map(each => [each.label, shape(each.type, type)])];
    if (type.kind === 'union') return type.branches.map(each => shape(each, outer));
    if ('items' in type) return [type.kind, shape(type.items, outer)];
    if (type.kind === 'enum') return [type.name, type.symbols];
    const logical = type.logicalType && [type.logicalType, type.scale, type.precision];
    return [type.kind === 'fixed' ? [type.name, type.size] : type.kind, logical];
  };
  return JSON.stringify(shape(root, root));
}

function protobufMessages(sources: readonly SchemaSource[]): Map<string, ProtobufMessage> {
  const files = orMalformed(() => parseProtobufSchemas(sources));
  if (Array.isArray(files)) return new Map(allMessages(files.flat()).map(message => [message.name, message]));
  const advice = files.message.endsWith('is unknown') ? '. Name the imported .proto files too' : '';
  throw new ToolError(`${files.message}${advice}`);
}

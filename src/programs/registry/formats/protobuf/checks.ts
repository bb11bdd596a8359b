import { MalformedError } from '../../../../common/base/bytes/byte-reader.ts';
import { clipped } from '../../../../common/schemas/limits.ts';
import {
  type Field,
  fieldsOf,
  joinName,
  type Message,
  messagesOf,
  type ProtoFile,
  SCALARS,
  type Scope,
} from '../../../../common/schemas/protobuf-syntax.ts';
import type { Symbols } from '../../../../common/schemas/protobuf-symbols.ts';

/**
 * Checks a new schema: its top-level names differ, and each type that it uses exists. Like Confluent's registry, it
 * accepts more than `protoc`, such as a number that is used twice, or a built-in type without its import.
 * Throws `MalformedError`.
 */
export function checkFile(file: ProtoFile, symbols: Symbols): void {
  const names = new Set<string>();
  for (const { name } of [...file.messages, ...file.enums, ...file.services]) {
    if (names.has(name)) throw new MalformedError(`${clipped(name)} is declared twice. Rename or remove one`);
    names.add(name);
  }
  const checkType = (name: string, scope: string, user: string, needsMessage: boolean): void => {
    const refuse = (problem: string): never => {
      throw new MalformedError(`${clipped(joinName(scope, user))}: the type ${clipped(name)} ${problem}`);
    };
    const type = symbols.type(name, scope);
    if (type === undefined && !SCALARS.has(name)) {
      refuse('is unknown. Declare it, or import its file and give a reference for that file');
    }
    if (needsMessage && type?.message === undefined) refuse('must be a message');
  };
  const checkScope = (scope: string, declarations: Scope | Message): void => {
    const checkField = ({ type, name }: Field): void => checkType(type, scope, name, false);
    if ('fields' in declarations) fieldsOf(declarations).forEach(checkField);
    for (const { type, fields } of declarations.extends) {
      checkType(type, scope, 'extend', true);
      fields.forEach(checkField);
    }
    for (const message of messagesOf(declarations)) checkScope(joinName(scope, message.name), message);
  };
  checkScope(file.package, file);
  for (const service of file.services) {
    for (const { name, input, output } of service.methods) {
      for (const { type } of [input, output]) checkType(type, file.package, `${service.name}.${name}`, true);
    }
  }
}

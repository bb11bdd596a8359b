import type { Override } from '../../../common/config/loader/config-loader.ts';
import { parseProtocolMap } from '../../../common/config/listeners.ts';
import type { PropertiesFile } from '../../../common/config/properties/properties-file.ts';

/** The origin of values that neither a file nor a variable gives. */
export const IMAGE_DEFAULT = "the image's default";

/** The keys of a container's node as text, while they are collected: a mounted file, and values that override it. */
export class Settings {
  readonly file: PropertiesFile | undefined;
  private readonly values = new Map<
    string,
    { readonly value: string; readonly origin: string | undefined }
  >();

  constructor(file: PropertiesFile | undefined) {
    this.file = file;
  }

  get overrides(): Override[] {
    return Array.from(this.values, ([key, { value, origin }]) => [key, value, origin]);
  }

  get(key: string): string | undefined {
    const entry = this.values.get(key) ?? this.file?.entries.findLast(each => each.key === key);
    return entry?.value.trim();
  }

  list(key: string): string[] {
    return (this.get(key) ?? '')
      .split(',')
      .map(each => each.trim())
      .filter(each => each !== '');
  }

  /** The variable that has set a key; `undefined` for a key of the file or the command line. */
  originOf(key: string): string | undefined {
    return this.values.get(key)?.origin;
  }

  /** `origin` is shown in messages about the key. */
  set(key: string, value: string, origin: string | undefined): void {
    this.values.set(key, { value, origin });
  }

  /** Returns the value of a key that is translated into others, and removes it unless the file has it. */
  take(key: string): string | undefined {
    const value = this.get(key);
    this.values.delete(key);
    return value || undefined;
  }

  setIfMissing(key: string, value: string, origin = IMAGE_DEFAULT): void {
    if (this.get(key) === undefined) this.set(key, value, origin);
  }

  /** The names of the node's own listeners, in capitals. */
  get listenerNames(): string[] {
    return this.list('listeners').map(text => text.split(':')[0]!.toUpperCase());
  }

  /** The name of the listener at which nodes reach controllers, in capitals. */
  get controllerListenerName(): string | undefined {
    return this.list('controller.listener.names')[0]?.toUpperCase();
  }

  /** The listeners whose protocol matches: the node's own, and the controllers' listener. */
  listenersWith(protocol: RegExp): string[] {
    const map = parseProtocolMap(this.get('listener.security.protocol.map') ?? '');
    const names = new Set([...this.listenerNames, this.controllerListenerName ?? '']);
    return [...names].filter(name => protocol.test((map.ok && map.value.get(name)) || name));
  }
}

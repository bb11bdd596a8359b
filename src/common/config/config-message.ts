import type { ConfigSource } from './kafka-config.ts';

/** A message about one key, or about a place in the file if `key` is empty. */
export interface ConfigMessage {
  readonly key: string;
  readonly source: ConfigSource;
  readonly message: string;
  /** Set on the warning that a key has no effect. */
  readonly isIgnored?: true;
}

/** The warning that a key has no effect. */
export function ignoredKey(key: string, source: ConfigSource, reason: string): ConfigMessage {
  return { key, source, message: `has no effect: ${reason}`, isIgnored: true };
}

/** `file:line: key: message`. */
export function formatConfigMessage({ key, source, message }: ConfigMessage): string {
  const subject = key === '' ? message : `${key}: ${message}`;
  return source.kind === 'default' ? subject : `${formatSource(source)}: ${subject}`;
}

export function formatSource(source: ConfigSource): string {
  switch (source.kind) {
    case 'default':
      return 'default';
    case 'file':
      return `${source.file}:${source.line}`;
    case 'override':
      return source.origin ?? '--override';
    case 'dynamic-broker':
      return 'set for this broker';
    case 'dynamic-default':
      return 'set for all brokers';
  }
}

import type { Logger } from '../../../common/base/logger.ts';
import type { TextKeyName } from '../../../common/config/keys/broker-keys.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';

interface LastRead {
  /** The text that the configuration has for the key. */
  readonly configured: string | null;
  readonly text: string | null;
  readonly hasFailed: boolean;
}

/**
 * Configuration values with the present content of the files that they refer to, such as a renewed certificate in
 * `ssl.keystore.certificate.chain=${file:tls.crt}`. If a file can no longer be read, its key keeps the last value.
 */
export class ReferencedValues {
  private readonly disk: Disk;
  private readonly logger: Logger;
  private readonly lastRead = new Map<string, LastRead>();

  constructor(disk: Disk, logger: Logger) {
    this.disk = disk;
    this.logger = logger;
  }

  text(config: KafkaConfig, key: TextKeyName): string | null {
    const configured = config.text(key);
    const resolved = config.resolveAgain(key, path => this.readFile(path));
    if (resolved === undefined) return configured;
    const last = this.lastRead.get(key);
    const lastText = last?.configured === configured ? last.text : configured;
    if (!resolved.ok && last?.hasFailed !== true) {
      const fields = { key, reason: resolved.problem };
      this.logger.warn(
        'a file that a value refers to cannot be read again: the last value stays in use',
        fields,
      );
    }
    const text = resolved.ok ? resolved.text.trim() : lastText;
    this.lastRead.set(key, { configured, text, hasFailed: !resolved.ok });
    return text;
  }

  private readFile(path: string): Buffer {
    // A pipe has no size. A second read of it could block the event loop.
    if (this.disk.statSync(path)?.size === 0) throw new Error(`${path} is empty, or is a pipe`);
    return this.disk.readFileSync(path);
  }
}

import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';
import { DIRECTORY_KEYS } from '../../../common/config/loader/value-habits.ts';
import { parsePropertiesFile } from '../../../common/config/properties/properties-file.ts';
import type { MigrationFinding } from './finding.ts';

/** Writes each byte beyond ASCII as the escape of the letter that Java reads. It leaves a byte-order mark alone. */
const ESCAPE_COMMAND = String.raw`perl -pi -e 's/^\xef\xbb\xbf(*SKIP)(*F)|[\x80-\xff]/sprintf "\\u%04x", ord $&/ge' FILE`;

/**
 * Finds the settings that would change with the move. Apache Kafka reads a properties file as Latin-1, so it takes a
 * byte-order mark for a part of the first key, and a letter in UTF-8 for several letters. Odradek finds the directories
 * of either reading by itself.
 */
export function misreadLines(name: string, bytes: Uint8Array): MigrationFinding[] {
  if (getBOMEncoding(bytes)?.startsWith('utf-16')) return [];
  const settingsIn = (content: Uint8Array) =>
    new Map(parsePropertiesFile(name, content).entries.map(entry => [entry.key, entry]));
  const ofJava = settingsIn(Buffer.from(Buffer.from(bytes).toString('latin1')));
  return [...settingsIn(bytes).values()].flatMap(({ key, value, line }): MigrationFinding[] => {
    const about = { result: 'blocker', subject: 'file', names: [key] } as const;
    const theirs = ofJava.get(key)?.value;
    if (theirs === undefined) {
      const detail = `${name}:${line}: Apache Kafka ignores ${key} because of a byte-order mark or a letter beyond ASCII, but Odradek would not`;
      const advice =
        'Remove the line that Apache Kafka ignores. If you want its setting, save the file as ASCII without a byte-order mark.';
      return [{ ...about, detail, advice }];
    }
    if (theirs === value || DIRECTORY_KEYS.includes(key)) return [];
    const detail = `${name}:${line}: Apache Kafka reads the value of ${key} as Latin-1, and Odradek as UTF-8`;
    const advice = `Make both read what Apache Kafka reads now, also in the files for --command-config: ${ESCAPE_COMMAND}`;
    return [{ ...about, detail, advice }];
  });
}

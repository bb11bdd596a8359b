import type { ReadRecord } from '../../../../common/client/consumer/fetched-records.ts';
import { type Decoded, type DecodedParts, type FormatChoice, shownText } from '../../../decoding/decoded.ts';
import type { RecordDecoder } from '../../../decoding/decoders.ts';
import { hitJson } from '../../../search/record-json.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { type DecoderArguments, loadDecoders } from './decoder-options.ts';
import { recordFormat } from './record-lines.ts';

export type DecodedLine = (hit: DecodedParts & { readonly record: ReadRecord }) => Buffer;

export const decodedJsonLine: DecodedLine = hit => Buffer.from(`${hitJson(hit)}\n`);

/** Like {@link recordFormat}, with the decoded key for `%k` and the decoded value for `%v`. */
export function decodedFormat(format: string): DecodedLine {
  const line = recordFormat(format);
  const bytesOf = (decoded: Decoded): Buffer => Buffer.from(shownText(decoded));
  return ({ record, key, value }) => line({ ...record, key: bytesOf(key), value: bytesOf(value) });
}

/**
 * Returns a function that decodes and formats the records of `topics`. It warns of the first record that cannot be
 * decoded, and calls `onProblem` for each.
 */
export async function decodingPrinter(
  context: ToolContext,
  args: DecoderArguments & FormatChoice & { readonly json: boolean; readonly format: string },
  topics: readonly string[],
  onProblem: () => void,
): Promise<(records: readonly ReadRecord[]) => Promise<Buffer[]>> {
  const decoders = await loadDecoders(context, args);
  const byTopic = new Map<string, RecordDecoder>(
    topics.map(topic => [topic, decoders.forTopic(topic, args)]),
  );
  const line = args.json ? decodedJsonLine : decodedFormat(args.format);
  let hasWarned = false;
  return async records => {
    const lines: Buffer[] = [];
    for (const record of records) {
      const { key, value } = await byTopic.get(record.topic)!.decode(record);
      const problem = value.problem ?? key.problem;
      if (problem !== undefined) {
        const where = `${record.topic}-${record.partition} at offset ${record.offset}`;
        if (!hasWarned) context.complain(`${where}: ${problem}. Such records are printed as text or hex.`);
        hasWarned = true;
        onProblem();
      }
      lines.push(line({ record, key, value }));
    }
    return lines;
  };
}

import { KafkaError } from '../../../../common/protocol/errors.ts';
import { deleteRecords } from '../../../../common/client/admin/delete-records.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { CONNECTION_OPTIONS, connectionOf } from '../common/common-options.ts';
import { exceptionText, kafkaTool } from '../common/kafka-tool.ts';
import { ArgumentError } from '../common/option-parser.ts';
import { duplicatesIn, numberField, readPartitions } from '../common/partitions-file.ts';

/** `kafka-delete-records.sh` */
export const deleteRecordsTool = kafkaTool({
  about: 'Deletes the records of partitions that come before an offset',
  options: {
    ...CONNECTION_OPTIONS,
    'offset-json-file': {
      argument: 'file',
      describe:
        'REQUIRED: {"version": 1, "partitions": [{"topic": "t", "partition": 0, "offset": 9}, ...]}; -1 is the end.',
    },
  },
  async run(context, options) {
    options.require('bootstrap-server', 'offset-json-file');
    const points = readPartitions(context, options.value('offset-json-file')!, fields => ({
      offset: numberField(fields, 'offset'),
    }));
    const duplicates = duplicatesIn(points);
    if (duplicates.length > 0) {
      throw new ArgumentError(
        `Offset json file contains duplicate topic partitions: ${duplicates.join(',')}`,
      );
    }
    await withClient(context, connectionOf(options), async client => {
      context.print('Executing records delete operation');
      const results = await deleteRecords(client, points);
      context.print('Records delete operation completed:');
      for (const [partition, result] of results) {
        const text =
          result instanceof KafkaError ? `error: ${exceptionText(result)}` : `low_watermark: ${result}`;
        context.print(`partition: ${partition}\t${text}`);
      }
    });
    return 0;
  },
});

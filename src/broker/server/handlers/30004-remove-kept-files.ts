import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { REMOVE_KEPT_FILES } from '../../../common/protocol/messages/30004-remove-kept-files.ts';
import { defineHandler } from './handler.ts';

/** RemoveKeptFiles, 0: removes stray replicas and set-aside files. No other path can be removed with it. */
export const removeKeptFiles = defineHandler({
  ...REMOVE_KEPT_FILES,
  authorize: ['Alter Cluster'],
  async handle(_context, { paths }, { logManager }) {
    for (const path of paths) {
      await logManager
        .keptAt(path)
        ?.remove(path)
        .catch((error: Error) => {
          throw new KafkaError(Errors.KAFKA_STORAGE_ERROR, `${path} cannot be removed: ${error.message}`);
        });
    }
    return {};
  },
});

import { addon } from '../../../../common/base/addon.ts';
import type { Logger } from '../../../../common/base/logger.ts';
import { packageRoot } from '../../../../common/base/optional-module.ts';

/** The packages, the executable and the image always have the addon, so the advice is for npm. */
export function warnOfMissingAddon(logger: Logger): void {
  if (addon !== undefined) return;
  logger.warn(
    'the native addon is missing, so the slower portable codecs run and compression.lz4.level has no effect',
    {
      advice: `install a C compiler, run npm run codecs --prefix ${JSON.stringify(packageRoot())}, and restart this node`,
    },
  );
}

import { ALTER_USER_SCRAM_CREDENTIALS } from '../../../common/protocol/messages/51-alter-user-scram-credentials.ts';
import { defineControllerHandler } from './handler.ts';

/** AlterUserScramCredentials, 0 (KIP-554): sets and deletes the SCRAM credentials of users. */
export const alterUserScramCredentials = defineControllerHandler({
  ...ALTER_USER_SCRAM_CREDENTIALS,
  authorize: ['Alter Cluster'],
  async handle(_context, request, { controller }) {
    return { results: await controller.alterUserScramCredentials(request) };
  },
  failure: ({ deletions, upsertions }, errorCode, errorMessage) => ({
    results: Array.from(new Set([...deletions, ...upsertions].map(({ name }) => name)), user => ({
      user,
      errorCode,
      errorMessage,
    })),
  }),
});

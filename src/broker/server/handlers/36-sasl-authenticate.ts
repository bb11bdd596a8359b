import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { SASL_AUTHENTICATE } from '../../../common/protocol/messages/36-sasl-authenticate.ts';
import { defineNodeHandler } from './handler.ts';

/**
 * SaslAuthenticate, 0 to 2: a message of the mechanism. v1 the lifetime of the session, v2 flexible. The connection's
 * authenticator answers valid requests; a request that reaches this handler is out of sequence.
 */
export const saslAuthenticate = defineNodeHandler({
  ...SASL_AUTHENTICATE,
  authorize: [],
  handle({ principal }) {
    throw new KafkaError(
      Errors.ILLEGAL_SASL_STATE,
      principal === 'User:ANONYMOUS'
        ? 'this listener does not authenticate by SASL: set security.protocol=PLAINTEXT in the client'
        : 'this connection has authenticated already',
    );
  },
});

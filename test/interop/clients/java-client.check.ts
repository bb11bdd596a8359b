import { NEWEST_JAVA_CLIENT } from '../../support/client-tools.ts';
import { javaClientSuite } from './java-client-suite.ts';

javaClientSuite([NEWEST_JAVA_CLIENT]);

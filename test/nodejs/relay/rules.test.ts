/** The relay's shared suite on Node.js. `test/e2e/relay/worker-relay.test.ts` runs it in workerd. */
import { admitByCookie } from '../../setup/relay/admit-by-cookie.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { testRelay } from '../../setup/relay/relay-fixtures.ts'
import { mailboxRules, peerRules, type StartHost } from '../../setup/relay/relay-suite.ts'

const start: StartHost = async ({ quotas, admitsByCookie = false, ...options } = {}) =>
  testRelay({
    ...options,
    mailboxes: {
      storage: await temporaryFolder(),
      limits: quotas,
      admit: admitsByCookie ? admitByCookie : undefined
    }
  })

peerRules(start)
mailboxRules(start)

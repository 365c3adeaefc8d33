/**
 * Asks the user before a link leads her browser to a relay that the app has not chosen. An app
 * without the option `relays` uses those of each link. So a stranger could send Ada a link with his
 * own relay, and learn her address, and when she uses the app.
 */
import { urlOf } from '../../../store/support/text.ts'
import type { JoinGroupOptions } from '../../api/groups.ts'
import type { GroupRecord } from './group-records.ts'

const loopbackHost = /^((.+\.)?localhost|127\.0\.0\.1|\[::1\])$/

/** The site's own host has served the page, so a relay there learns nothing new. */
function isOnOwnHost(relay: string): boolean {
  const host = urlOf(relay)?.hostname ?? ''
  const own = location.hostname
  return host === own || [host, own].every(each => loopbackHost.test(each))
}

const askInDialog = (relays: readonly string[]): boolean =>
  // oxlint-disable-next-line no-alert -- an app with dialogs of its own passes `confirmRelays`
  confirm(`This link connects you to ${relays.join(' and ')}, which will see your address. Go on?`)

/** Resolves to true if the device uses each of these relays already, or its user agrees to them. */
export async function consentsToRelays(
  relays: readonly string[],
  records: readonly GroupRecord[],
  ask: JoinGroupOptions['confirmRelays'] = askInDialog
): Promise<boolean> {
  const known = new Set(records.flatMap(({ invite }) => invite.relays))
  const unknown = relays.filter(relay => !known.has(relay) && !isOnOwnHost(relay))
  const answer: unknown = unknown.length === 0 || (await ask(unknown))
  return answer === true
}

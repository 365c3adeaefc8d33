/**
 * Refuses a link that is over. Ben taps a link that Ada has replaced since. Its mailbox is erased,
 * so his page would show an empty group for good.
 */
import { httpMailbox } from '../../../adapters/mailbox/http-mailbox.ts'
import { systemClock } from '../../../adapters/system/system-clock.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { listingDigest } from '../../../relay-formats/listing.ts'
import type { Invite } from '../../../store/api/invite.ts'
import { isErased } from '../../../store/mailbox/format/erased.ts'
import { mailboxKeys } from '../../../store/mailbox/format/keys.ts'

/** Joining works offline, so a relay that is silent for this long is taken to have no objection. */
const answerMsMax = 2000

/** Rejects with `ERR_INVITE` if a relay has erased the mailbox, and no other one answers with it. */
export async function refuseDeadLink({ secret, cluster, relays }: Invite): Promise<void> {
  const keys = mailboxKeys(secret, cluster)
  const signal = AbortSignal.timeout(answerMsMax)
  let isAnyErased = false
  const findAlive = async (relay: string): Promise<void> => {
    const port = httpMailbox(relay, keys.id, systemClock())
    const names = (await port.list(listingDigest([]), signal)) ?? []
    if (names.length > 0 && !(await isErased(port, keys, names, signal))) return
    isAnyErased ||= names.length > 0
    throw replacedError()
  }
  // The first relay that has the mailbox ends the wait.
  await Promise.any(relays.map(findAlive)).catch(() => {
    if (isAnyErased) throw replacedError()
  })
}

function replacedError(): StoreError {
  return new StoreError(
    'ERR_INVITE',
    'This link no longer works: it was replaced or withdrawn. Ask a member for the new link.',
    { details: { link: 'replaced' } }
  )
}

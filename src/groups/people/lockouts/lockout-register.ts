/**
 * Transports *lockout requests* (`lockout-request.ts`) from the people who ask to a group's owners.
 * A viewer cannot write into the group, so the requests lie in a *register* of their own
 * (`register.ts`). Each link has one, whose keys derive from the link's read key.
 *
 * Whoever has the link can overwrite that register, and so can the thief. Therefore the asking
 * device puts its request back at each visit, and an owner keeps the requests that she has read.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError } from '../../../dynamo/core/errors.ts'
import type { Invite } from '../../../store/api/invite.ts'
import { deriveKey, readKeyOf } from '../../../store/mailbox/format/key-derivation.ts'
import type { MailboxKeys } from '../../../store/mailbox/format/keys.ts'
import { pause } from '../../../store/support/pause.ts'
import type { KnownGroup, LockoutRequest, PeopleHost } from '../records/host.ts'
import { isLockoutRequest, isSignedByAll, knownRequests } from '../records/lockout-request.ts'
import { membershipOf, updateGroup, withMembership } from '../records/membership.ts'
import { keyPairOf } from '../keys/person-key.ts'
import { attemptsMax, busyError, fromAnyRelay, listingAt, Register } from '../formats/register.ts'
import { isFormatOne, isSameJson, listOf, objectOf } from '../../../dynamo/core/json-shapes.ts'

type Requests = readonly LockoutRequest[]

interface RequestList {
  readonly format: 1
  readonly requests: Requests
}

const requestsMax = 16
const knownRequestsMax = 64

const isRequestList = objectOf<RequestList>({
  format: isFormatOne,
  requests: listOf(isLockoutRequest, requestsMax)
})

export function requestRegisterKeys({ secret, cluster }: Invite): MailboxKeys {
  const readKey = toHex(readKeyOf(secret, cluster))
  const signingKey = deriveKey(readKey, 'dynamesh lockouts 1', 'sign')
  return {
    id: keyPairOf(signingKey).id,
    readKey: deriveKey(readKey, 'dynamesh lockouts 1', 'read'),
    signingKey
  }
}

/** Puts this person's request first, where no flood of requests pushes it out. */
export async function postRequest(
  host: PeopleHost,
  group: KnownGroup,
  own: LockoutRequest
): Promise<void> {
  // A key that was new in her earlier request is an old key after a second lockout.
  const isOwn = ({ newId }: LockoutRequest): boolean =>
    newId === own.newId || membershipOf(group).keys.some(({ id }) => id === newId)
  await changeRequests(host, group, found =>
    found.some(each => isSameJson(each, own)) ? found : [own, ...found.filter(each => !isOwn(each))]
  )
}

/** Reads the requests for an owner, and stores those whose signatures hold. */
export async function collectRequests(host: PeopleHost, group: KnownGroup): Promise<void> {
  const known = knownRequests(group)
  const found = await changeRequests(host, group, there => there)
  const verified: LockoutRequest[] = []
  for (const request of found) {
    if ([...verified, ...known].some(each => isSameJson(each, request))) continue
    await pause(host.environment, 0)
    if (isSignedByAll(request)) verified.push(request)
  }
  if (
    verified.length === 0 &&
    isSameJson(known, membershipOf(group).lockoutRequests?.requests ?? [])
  )
    return
  await updateGroup(host, group, latest => {
    const requests = onePerKey([...verified, ...knownRequests(latest)]).slice(0, knownRequestsMax)
    return withMembership(latest, { lockoutRequests: { cluster: latest.invite.cluster, requests } })
  })
}

/** A person's request grows if a further device brings old keys, so the longest request counts. */
function onePerKey(requests: Requests): Requests {
  const longest = new Map<string, LockoutRequest>()
  for (const request of requests)
    if (request.oldIds.length > (longest.get(request.newId)?.oldIds.length ?? 0))
      longest.set(request.newId, request)
  return [...longest.values()]
}

/** Applies `change` at each relay, and resolves to all requests that the relays had before. */
async function changeRequests(
  host: PeopleHost,
  { invite }: KnownGroup,
  change: (found: Requests) => Requests
): Promise<Requests> {
  const keys = requestRegisterKeys(invite)
  const changeAt = async (relay: string): Promise<Requests> => {
    const port = host.mailbox(relay, keys.id)
    const register = new Register(port, keys, isRequestList, host.isSigned)
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const { names, document } = await register.read([]).catch(async (error: unknown) => {
        if (!isStoreError(error) || error.code !== 'ERR_STORE_VERSION') throw error
        // The thief may have written nonsense, which must not block a request.
        return { names: await listingAt(port), document: undefined }
      })
      const found = document?.requests ?? []
      const requests = change(found).slice(0, requestsMax)
      if (isSameJson(requests, found)) return found
      if (await register.write(names, { format: 1, requests }, host.environment)) return found
    }
    throw busyError()
  }
  return (await fromAnyRelay(host.environment, (host.relays ?? invite.relays).map(changeAt))).flat()
}

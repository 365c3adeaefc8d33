/**
 * Carries *lockout requests* to a group's owners. In such a request, Ada asks to be listed under a
 * new key because her phone was stolen (`lockout.ts`).
 *
 * Ada may be a viewer, who cannot write into the group. So the requests lie in a *register*, a
 * small compare-and-swap document at each relay (`../formats/register.ts`). Its keys derive from
 * the read key of the group's invite link, so everybody who has that link can write it.
 *
 * The thief has that link too, and may erase Ada's request. Therefore her device posts the request
 * again at each start, and the device of Ben, the owner, stores each request that it has once read.
 *
 * A request names Ada's new key (`newId`) and her old keys (`oldIds`), and all of them sign it.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import type { Invite } from '../../../store/api/invite.ts'
import { deriveKey, readKeyOf } from '../../../store/mailbox/format/key-derivation.ts'
import type { MailboxKeys } from '../../../store/mailbox/format/keys.ts'
import { pause } from '../../../store/support/pause.ts'
import type { KnownGroup, LockoutRequest, PeopleHost } from '../records/host.ts'
import { isLockoutRequest, isSignedByAll, knownRequests } from '../records/lockout-request.ts'
import { membershipOf, updateGroup, withMembership } from '../records/membership.ts'
import { keyPairOf } from '../keys/person-key.ts'
import { fromAnyRelay, Register } from '../formats/register.ts'
import {
  isFormatOne,
  hasSameJsonText,
  listOf,
  objectOf,
  parsed
} from '../../../dynamo/core/json-shapes.ts'

type Requests = readonly LockoutRequest[]

interface RequestList {
  readonly format: 1
  readonly requests: Requests
}

/** The most requests that the register holds. */
const requestsMax = 16
/** The most requests that an owner's device stores. */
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
  // The request replaces this person's earlier one. That may name another new key: if Ada has lost
  // a second device, the new key of her first request is one of her own `keys` by now.
  const isOwn = ({ newId }: LockoutRequest): boolean =>
    newId === own.newId || membershipOf(group).keys.some(({ id }) => id === newId)
  await changeRequests(host, group, found =>
    found.some(each => hasSameJsonText(each, own))
      ? found
      : [own, ...found.filter(each => !isOwn(each))]
  )
}

/** Resolves to the requests at all relays that answer. Their signatures are not checked. */
export function readRequests(host: PeopleHost, group: KnownGroup): Promise<Requests> {
  return changeRequests(host, group, unchanged => unchanged)
}

/** Reads the requests for an owner, and stores those whose signatures hold. */
export async function collectRequests(host: PeopleHost, group: KnownGroup): Promise<void> {
  const known = knownRequests(group)
  const found = await readRequests(host, group)
  const verified: LockoutRequest[] = []
  for (const request of found) {
    if ([...verified, ...known].some(each => hasSameJsonText(each, request))) continue
    // Verifying takes milliseconds, so the page gets a turn before each request.
    await pause(host.environment, 0)
    if (isSignedByAll(request)) verified.push(request)
  }
  // `knownRequests` leaves out the stored requests that no longer count, such as that of a person
  // who has been removed since. If there are any, the stored list is written again without them.
  const hasAnyLapsed = !hasSameJsonText(known, membershipOf(group).lockoutRequests?.requests ?? [])
  if (verified.length === 0 && !hasAnyLapsed) return
  await updateGroup(host, group, latest => {
    const requests = onePerKey([...verified, ...knownRequests(latest)]).slice(0, knownRequestsMax)
    return withMembership(latest, { lockoutRequests: { cluster: latest.invite.cluster, requests } })
  })
}

/**
 * Keeps one request for each new key. Ada's request grows if her laptop brings further old keys
 * into the new keyring, so the request with the most old ids wins.
 */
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
    const register = new Register(port, keys, text => parsed(text, isRequestList), host.isSigned)
    const before = await register.update(document => {
      const found = document?.requests ?? []
      const requests = change(found).slice(0, requestsMax)
      return hasSameJsonText(requests, found) ? undefined : { format: 1, requests }
    }, host.environment)
    return before?.requests ?? []
  }
  return (await fromAnyRelay(host.environment, (host.relays ?? invite.relays).map(changeAt))).flat()
}

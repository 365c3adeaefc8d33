/**
 * Finds the *keyring* that a device link opens, or says in plain words why there is none. A keyring
 * lists the groups that a person's devices share (`keyring.ts`).
 */
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { atMost } from '../../../store/support/wait.ts'
import { stragglerMsMax } from '../formats/register.ts'
import type { KeyringAddress, PeopleHost } from '../records/host.ts'
import { mergeKeyrings } from './keyring.ts'
import type { Keyring } from './keyring-format.ts'
import { keyringRegisters, keyringRelays } from './keyring-sync.ts'

interface Failure {
  readonly relay: string
  readonly error: unknown
}

/**
 * Asks the link's relays, or the app's if it has the option `relays`. If none of them has the
 * keyring, it asks the other relays that this device uses. Those come second, since they need not
 * learn of the link otherwise.
 */
export async function findKeyring(host: PeopleHost, address: KeyringAddress): Promise<Keyring> {
  const named = keyringRelays(host, address, [])
  const failures: Failure[] = []
  const found = await readAt(host, address, named, failures)
  if (found !== undefined) return found
  const groups = await host.groups.read()
  const used = new Set([
    ...keyringRelays(host, address, groups),
    ...groups.flatMap(group => host.droppedRelays?.(group) ?? [])
  ])
  const others = [...used].filter(relay => !named.includes(relay))
  const elsewhere = await readAt(host, address, others, [])
  if (elsewhere !== undefined) return elsewhere
  throw errorOf(address, named, failures)
}

/** An emptied relay may answer first, so this waits until one has the keyring, or all have ended. */
async function readAt(
  host: PeopleHost,
  address: KeyringAddress,
  relays: readonly string[],
  failures: Failure[]
): Promise<Keyring | undefined> {
  const keyrings: Keyring[] = []
  const found = Promise.withResolvers<void>()
  const reads = keyringRegisters({ ...host, relays }, address, []).map(async ({ relay, read }) => {
    try {
      const { document } = await read([])
      if (document === undefined) return
      keyrings.push(document)
      found.resolve()
    } catch (error) {
      failures.push({ relay, error })
    }
  })
  await Promise.race([found.promise, Promise.all(reads)])
  // One relay may have an outdated keyring, so the others get a moment too.
  await atMost(host.environment, stragglerMsMax, Promise.all(reads))
  const [first, ...others] = keyrings
  return first && others.reduce(mergeKeyrings, first)
}

function errorOf(
  address: KeyringAddress,
  asked: readonly string[],
  failures: readonly Failure[]
): StoreError {
  const spoiled = failures.find(
    ({ error }) => isStoreError(error) && error.code === 'ERR_STORE_VERSION'
  )
  if (spoiled !== undefined)
    return new StoreError(
      'ERR_STORE_VERSION',
      'What this link opens cannot be read. Update the app. If that does not help, a lost device has spoiled it: lock that out on a device that has your groups, and make a new link there.',
      { cause: spoiled.error, details: { deviceLink: 'unreadable' } }
    )
  const [failure] = failures
  if (failure !== undefined)
    return new StoreError(
      'ERR_MAILBOX',
      `This link needs the relay ${failure.relay}, which does not answer. Try again when you are online. If the relay is gone for good, make a new link on a linked device, or open the link of one of your groups first.`,
      { cause: failure.error, details: { deviceLink: 'unreachable' } }
    )
  // An app with the option `relays` never contacts a relay that only a link names.
  const hasMoved = !address.relays.some(relay => asked.includes(relay))
  const cause = hasMoved
    ? 'The app has moved to another relay since this link was made, and none of your devices has opened it since.'
    : `The relay ${asked.join(' and ')} has lost what this link opens, or has deleted it as unused.`
  return new StoreError(
    'ERR_NOT_FOUND',
    `${cause} Open the app on a linked device, and try again. Without one, ask an owner of each group for an invitation.`,
    { details: { deviceLink: hasMoved ? 'moved' : 'missing' } }
  )
}

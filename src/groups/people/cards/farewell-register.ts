/**
 * Keeps the latest *farewells* of a group (`../keys/farewell.ts`) in a *register*, a document at
 * each relay.
 *
 * A leaver also puts her farewell on a card, but a card is not enough. A viewer cannot write one,
 * a card under a link that has just been replaced reaches nobody, and a device that has left offline
 * no longer has the link. This register is the same under all links, and its key opens nothing else.
 * So a device may keep that key until it is online again.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { isFormatOne, listOf, objectOf, parsed } from '../../../dynamo/core/json-shapes.ts'
import { deriveKey } from '../../../store/mailbox/format/key-derivation.ts'
import { fromAnyRelay, Register } from '../formats/register.ts'
import { isFarewell, signedFarewells, type Farewell } from '../keys/farewell.ts'
import { keyBytesOf, keyPairOf } from '../keys/person-key.ts'
import { verifierOf } from '../keys/signatures.ts'
import type { FarewellAddress, KnownGroup, PeopleHost } from '../records/host.ts'
import { originOf } from './signing.ts'

const label = 'dynamesh farewells 1'
const farewellsMax = 100

const isFarewellList = objectOf<{ readonly format: 1; readonly farewells: readonly Farewell[] }>({
  format: isFormatOne,
  farewells: listOf(isFarewell, farewellsMax)
})

export function farewellAddressOf(group: Pick<KnownGroup, 'invite'>): FarewellAddress {
  return { seed: toHex(deriveKey(originOf(group), label, 'sign')), relays: group.invite.relays }
}

/** Resolves to the farewells whose signatures hold. Rejects if no relay answers. */
export function readFarewells(host: PeopleHost, group: KnownGroup): Promise<readonly Farewell[]> {
  return postFarewells(host, farewellAddressOf(group), [])
}

/** Adds `own` at each relay, and resolves to the signed farewells that the relays had before. */
export async function postFarewells(
  host: PeopleHost,
  { seed, relays }: FarewellAddress,
  own: readonly Farewell[]
): Promise<readonly Farewell[]> {
  const signingKey = keyBytesOf(seed)
  const keys = { id: keyPairOf(signingKey).id, readKey: deriveKey(seed, label, 'read'), signingKey }
  const postAt = async (relay: string): Promise<readonly Farewell[]> => {
    const port = host.mailbox(relay, keys.id)
    const register = new Register(port, keys, text => parsed(text, isFarewellList), host.isSigned)
    const before = await register.update(found => {
      if (own.length === 0) return undefined
      const others = found?.farewells.filter(({ id }) => !own.some(each => each.id === id)) ?? []
      return { format: 1, farewells: [...own, ...others].slice(0, farewellsMax) }
    }, host.environment)
    return before?.farewells ?? []
  }
  const found = await fromAnyRelay(host.environment, (host.relays ?? relays).map(postAt))
  return signedFarewells(found.flat(), verifierOf(host.signatures))
}

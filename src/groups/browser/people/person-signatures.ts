/**
 * Signs and verifies with a person's Ed25519 key. It uses WebCrypto where
 * that has Ed25519, because it is faster, and otherwise the library noble.
 *
 * Implementations of Ed25519 disagree on some crafted signatures. Eve could sign a change that
 * Ada's browser accepts and Ben's rejects, and the two would see different histories. So noble's
 * verdict is the one that counts: the cofactored equation of RFC 8032, with canonical encodings and
 * no key of small order. WebCrypto is asked only about *ordinary* signatures (`isOrdinary`), for
 * which its acceptance implies noble's. If it rejects one, noble decides.
 */
import { ed25519 } from '@noble/curves/ed25519.js'
import { importSeed, verifySignature } from '../../../adapters/identity/web-ed25519.ts'
import { nextTask } from '../../../adapters/system/next-task.ts'
import { fromHex, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { isKey, keyBytesOf, type KeyPair } from '../../people/keys/person-key.ts'
import type { Signatures } from '../../people/keys/signatures.ts'
import { Mutex } from '../../../store/support/mutex.ts'

const { p: fieldOrder, n: groupOrder } = ed25519.Point.CURVE()
const yOfOrderEight = 0x5fc536d880238b13933c6d305acdfd5f098eff289f4c345b027b2c28f95e826n
/** The y coordinates of the eight points of small order. */
const smallOrderYs = [0n, 1n, fieldOrder - 1n, yOfOrderEight, fieldOrder - yOfOrderEight]

export function personSignatures(): Signatures {
  const mutex = new Mutex()
  /**
   * A call of noble blocks the thread for milliseconds. Each call gets an event-loop task of its
   * own, so that many in a row do not freeze the page.
   */
  const inOwnTask = <Result>(work: () => Result): Promise<Result> =>
    mutex.run(() => nextTask().then(work))
  /**
   * The last key is cached. Importing a key into WebCrypto costs more than a signature, and a page
   * mostly signs with one key.
   */
  let lastKey: { readonly seed: string; readonly imported: Promise<CryptoKey> } | undefined
  const signNatively = async ({ seed }: KeyPair, bytes: Uint8Array): Promise<Uint8Array> => {
    if (lastKey?.seed !== seed) lastKey = { seed, imported: importSeed(keyBytesOf(seed)) }
    return new Uint8Array(
      await crypto.subtle.sign('Ed25519', await lastKey.imported, bytes.slice())
    )
  }
  return {
    sign: (key, bytes) =>
      signNatively(key, bytes).catch(() =>
        inOwnTask(() => ed25519.sign(bytes, keyBytesOf(key.seed)))
      ),
    verify: async (id, bytes, signature) => {
      const key = isKey(id) ? fromHex(id) : undefined
      if (key === undefined || signature.length !== 64) return false
      const isConfirmed =
        isOrdinary(key, signature) &&
        (await verifySignature(key, bytes, signature).catch(() => false))
      return (
        isConfirmed || inOwnTask(() => ed25519.verify(signature, bytes, key, { zip215: false }))
      )
    }
  }
}

/**
 * A public key is a curve point, and a signature is a point followed by a scalar. True if all three
 * are canonically encoded, and neither point has a small order.
 */
function isOrdinary(key: Uint8Array, signature: Uint8Array): boolean {
  const ys = [key, signature.subarray(0, 32)].map(point => BigInt.asUintN(255, numberOf(point)))
  return (
    ys.every(y => y < fieldOrder && !smallOrderYs.includes(y)) &&
    numberOf(signature.subarray(32)) < groupOrder
  )
}

function numberOf(littleEndian: Uint8Array): bigint {
  return BigInt(`0x${toHex(littleEndian.toReversed())}`)
}

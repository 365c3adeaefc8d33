/**
 * Compression and authenticated encryption for the objects of a backup. To *seal* an object is to
 * deflate its bytes, and then encrypt them with AES-256-GCM. The result is a random salt, the
 * ciphertext and the authentication tag.
 *
 * Each object has a key of its own, derived by HKDF from the backup's secret and the salt. The
 * object's name is authenticated too, so an object that is moved to another name does not open.
 */
import { createCipheriv, createDecipheriv, createHmac, hkdfSync, randomBytes } from 'node:crypto'
import { promisify } from 'node:util'
import { deflateRaw, deflateRawSync, inflateRaw, inflateRawSync } from 'node:zlib'
import { SealedBucket, type Cipher } from '../../../store/backup/sealed-bucket.ts'
import type { BackupSettings } from '../../../store/support/bucket.ts'

const saltBytes = 24
const tagBytes = 16
/** A constant nonce is safe, because no key is used twice. */
const nonce = new Uint8Array(12)
/**
 * Fewer bytes than this are compressed or inflated synchronously, because handing the work to
 * another thread would cost more than doing it.
 */
const syncBytesMax = 64 * 1024
const chunkSize = 256 * 1024

export const sealedBucketOf = ({ bucket, secret }: BackupSettings): SealedBucket =>
  new SealedBucket(bucket, cipherOf(secret))

/**
 * Returns an HMAC of `text`, to name a file's bytes in the bucket. Without the secret, the name
 * tells nobody what those bytes are.
 */
export const keyedHash = (secret: string, text: string): string =>
  createHmac('sha256', secret).update(`dynamesh stream name ${text}`).digest('hex').slice(0, 32)

export function cipherOf(secret: string): Cipher {
  const keyOf = (salt: Uint8Array): Uint8Array =>
    new Uint8Array(hkdfSync('sha256', secret, salt, 'dynamesh stream 1', 32))
  return {
    seal: async (name, bytes) => {
      // An object named `files/STREAM/u…` has a file that a user has uploaded. Most uploads are
      // photos, which do not shrink, so they get level 0: no compression. All else gets level 1,
      // the fastest.
      const level = /^files\/\d+\/u/.test(name) ? 0 : 1
      const compressed =
        bytes.length < syncBytesMax
          ? deflateRawSync(bytes, { level })
          : await promisify(deflateRaw)(bytes, { level, chunkSize })
      const salt = randomBytes(saltBytes)
      const cipher = createCipheriv('aes-256-gcm', keyOf(salt), nonce).setAAD(Buffer.from(name))
      return Buffer.concat([salt, cipher.update(compressed), cipher.final(), cipher.getAuthTag()])
    },
    open: async (name, sealed) => {
      if (sealed.length < saltBytes + tagBytes) return undefined
      const decipher = createDecipheriv('aes-256-gcm', keyOf(sealed.subarray(0, saltBytes)), nonce)
      decipher.setAAD(Buffer.from(name)).setAuthTag(sealed.subarray(-tagBytes))
      const compressed = decipher.update(sealed.subarray(saltBytes, -tagBytes))
      try {
        decipher.final()
      } catch {
        return undefined
      }
      const bytes =
        compressed.length < syncBytesMax
          ? inflateRawSync(compressed)
          : await promisify(inflateRaw)(compressed, { chunkSize })
      // zlib returns a `Buffer`, whose `slice` shares its memory. Callers expect `slice` to copy,
      // so they get a plain `Uint8Array`.
      return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length)
    }
  }
}

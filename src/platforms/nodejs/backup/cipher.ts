/**
 * Compression and authenticated encryption for the backup: deflate, and then AES-256-GCM. A random
 * salt gives each message a key of its own.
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
/** Below this, handing the work to another thread costs more than doing it. */
const syncBytesMax = 64 * 1024
const chunkSize = 256 * 1024

export const sealedBucketOf = ({ bucket, secret }: BackupSettings): SealedBucket =>
  new SealedBucket(bucket, cipherOf(secret))

/** A name for a file's bytes, which tells nobody without the secret what they are. */
export const keyedHash = (secret: string, text: string): string =>
  createHmac('sha256', secret).update(`dynamesh stream name ${text}`).digest('hex').slice(0, 32)

function cipherOf(secret: string): Cipher {
  const keyOf = (salt: Uint8Array): Uint8Array =>
    new Uint8Array(hkdfSync('sha256', secret, salt, 'dynamesh stream 1', 32))
  return {
    seal: async (name, bytes) => {
      // The object of an upload is `files/STREAM/u…`. Most uploads are photos, which do not shrink.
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
      // The `slice` of a Buffer would not copy.
      return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length)
    }
  }
}

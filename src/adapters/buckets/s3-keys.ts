/**
 * Caches and refreshes the credentials that sign requests to S3. Those of an IAM role rotate every
 * few hours. In this file a *key* is such a set of credentials, and the *provider* is the function
 * that gives the current ones.
 */
import { StoreError } from '../../dynamo/core/errors.ts'

/** A key, in the form that the credential providers of AWS's SDK give. */
export interface S3Credentials {
  /** Names the key. */
  readonly accessKeyId: string
  /** The secret of that key. */
  readonly secretAccessKey: string
  /** The token of a temporary key. */
  readonly sessionToken?: string | undefined
  /** When a temporary key ends. */
  readonly expiration?: Date | undefined
}

interface CachedKey {
  readonly key: S3Credentials
  readonly renewAt: number
}

/**
 * How long a signed URL is valid. A device gets such a URL when it tells the server that it wants
 * to upload a file, and must begin the upload within this time.
 */
export const signedUrlMs: number = 15 * 60_000
/**
 * A signed URL expires with the credentials that signed it. So they are renewed this long before
 * they expire, while they still outlast a new URL.
 */
const renewBeforeMs = signedUrlMs + 60_000
/**
 * How often the provider is asked while the credentials are about to expire, or have no expiry. It
 * has to be asked repeatedly, because a provider keeps returning the old credentials until a few
 * minutes before they expire.
 */
const refreshEveryMs = 60_000
const providerTimeoutMs = 10_000

export class S3Keys {
  readonly #provider: () => unknown
  #cached: CachedKey | undefined
  #refreshing: Promise<S3Credentials> | undefined

  constructor(provider: () => unknown) {
    this.#provider = provider
  }

  async current(): Promise<S3Credentials> {
    return this.#cached !== undefined && Date.now() < this.#cached.renewAt
      ? this.#cached.key
      : this.#renewed()
  }

  /**
   * Call when S3 has refused these credentials. Resolves to true if there are different ones by
   * now.
   */
  async replace(refused: S3Credentials): Promise<boolean> {
    const key = await (this.#cached?.key === refused ? this.#renewed() : this.current())
    const parts = ['accessKeyId', 'secretAccessKey', 'sessionToken'] as const
    return parts.some(part => key[part] !== refused[part])
  }

  #renewed(): Promise<S3Credentials> {
    return (this.#refreshing ??= this.#callProvider()
      .catch((error: unknown) => {
        // If the provider fails, the last key is used for as long as it has not expired.
        const last = this.#cached?.key
        if (last === undefined || leftMsOf(last) <= 0) throw error
        return last
      })
      .then(key => {
        const leftMs = leftMsOf(key)
        // A key is cached until `renewBeforeMs` before it expires. If that time is near or past, it
        // is cached for `refreshEveryMs`, or for half of its remaining time if that is less.
        const cacheMs = Math.max(leftMs - renewBeforeMs, Math.min(leftMs / 2, refreshEveryMs))
        this.#cached = { key, renewAt: Date.now() + (key.expiration ? cacheMs : refreshEveryMs) }
        return key
      })
      .finally(() => (this.#refreshing = undefined)))
  }

  async #callProvider(): Promise<S3Credentials> {
    const { promise: timeout, reject } = Promise.withResolvers<never>()
    const timer = setTimeout(
      () => reject(new Error(`No answer in ${providerTimeoutMs} ms.`)),
      providerTimeoutMs
    )
    const provided = await Promise.race([(async () => this.#provider())(), timeout])
      .catch((cause: unknown) => {
        const message = 'The function credentials of s3Storage gave no key. See the cause.'
        throw new StoreError('ERR_IO', message, { cause })
      })
      .finally(() => clearTimeout(timer))
    return keyOf(provided)
  }
}

const leftMsOf = ({ expiration }: S3Credentials): number =>
  (expiration?.getTime() ?? Infinity) - Date.now()

/**
 * Returns true for a valid header value. `fetch` would quote an invalid one in its error, and so
 * leak a secret into a log.
 */
export const fitsHeader = (text: unknown): text is string =>
  typeof text === 'string' && /^[ -~]{1,8192}$/.test(text)

function keyOf(provided: unknown): S3Credentials {
  const fields = Object(provided) as Readonly<Record<string, unknown>>
  const { accessKeyId, secretAccessKey, expiration } = fields
  const sessionToken = fields['sessionToken'] || undefined
  const hasSecret = typeof secretAccessKey === 'string' && secretAccessKey !== ''
  if (fitsHeader(accessKeyId) && hasSecret && (!sessionToken || fitsHeader(sessionToken))) {
    // A key that was read from JSON has its end as a text.
    const end = new Date((expiration ?? Number.NaN) as Date | string | number)
    return {
      accessKeyId,
      secretAccessKey,
      sessionToken: sessionToken as string | undefined,
      expiration: Number.isNaN(end.getTime()) ? undefined : end
    }
  }
  throw new StoreError(
    'ERR_OPTIONS',
    'The key of s3Storage must have accessKeyId and secretAccessKey, and may have sessionToken, ' +
      'each as one line of text.'
  )
}

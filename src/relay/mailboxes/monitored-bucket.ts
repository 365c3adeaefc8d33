/** Wraps a bucket to remember whether its latest write found it full, for the health check. */
import { isFullError, type Bucket } from '../../store/support/bucket.ts'

const probePath = 'mailboxes/probe'

export interface MonitoredBucket extends Bucket {
  isFull(): boolean
  /**
   * Finds out whether a full bucket has space again, which only a successful write can show. It
   * tries a write as large as the one that did not fit, and rejects if the bucket is still full.
   */
  probeIfFull(): Promise<void>
}

export function monitored(bucket: Bucket): MonitoredBucket {
  let refusedBytes: number | undefined
  async function observe<Result>(write: Promise<Result>, bytes: number): Promise<Result> {
    try {
      const result = await write
      refusedBytes = undefined
      return result
    } catch (error) {
      if (isFullError(error)) refusedBytes = bytes
      throw error
    }
  }
  return {
    location: bucket.location,
    create: (name, bytes) => observe(bucket.create(name, bytes), bytes.length),
    replace: (name, bytes) => observe(bucket.replace(name, bytes), bytes.length),
    read: name => bucket.read(name),
    list: prefix => bucket.list(prefix),
    delete: names => bucket.delete(names),
    isFull: () => refusedBytes !== undefined,
    probeIfFull: async () => {
      if (refusedBytes === undefined) return
      await observe(bucket.replace(probePath, new Uint8Array(refusedBytes)), refusedBytes)
      await bucket.delete([probePath])
    }
  }
}

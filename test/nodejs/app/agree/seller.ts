/** A back end as a process. It takes numbers with `agree`, and tells of each call. */
import { once } from 'node:events'
import { agree } from '../../../../src/entry/agree.ts'
import { createPeer, isStoreError } from '../../../../src/entry/nodejs.ts'

/** The times are of the machine's monotonic clock, which all processes share. */
export interface Sale {
  readonly beganNs: number
  readonly endedNs: number
  /** `undefined` if the call has failed. */
  readonly number: number | undefined
}

const [cluster = '', join = '', calls = ''] = process.argv.slice(2)
const options = { storage: 'memory', weight: 0, listen: [], timeoutMs: 30_000 } as const
const peer = await createPeer({ ...options, cluster, join })
process.send?.('ready')
await once(process, 'message')
for (let call = 0; call < Number(calls); call++) {
  const beganNs = Number(process.hrtime.bigint())
  const number = await agree<number>(peer, 'number', (last = 0) => last + 1).catch(
    (error: unknown) => {
      if (!isStoreError(error) || error.code !== 'ERR_CONFLICT') throw error
      return undefined
    }
  )
  process.send?.({ beganNs, endedNs: Number(process.hrtime.bigint()), number } satisfies Sale)
}
await peer.stop()
process.disconnect?.()

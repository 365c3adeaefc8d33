/** One request of a page to the site. A link that drops takes the request, or its answer. */
import type { Page } from './page.ts'

const site = 'https://app.example'
/** Of a larger body, one half may arrive without the other. */
const smallBytesMax = 100_000

export function request(page: Page, url: string | URL, init: RequestInit = {}): Promise<Response> {
  const { device } = page
  const { scene, site: server } = device.world
  const { signal, body = null, ...rest } = init
  const { linkChanges, cookie } = device
  const { promise, resolve, reject } = Promise.withResolvers<Response>()
  const fail = (): void => page.input(() => reject(new TypeError('Failed to fetch')))
  const latencyMs = (): number => 5 + scene.random.below(60)
  const transferMs = (bytes: number): number => scene.pick([10, 150, 1200]) + bytes / 500

  const travel = (delayMs: number, arrive: () => void, lost: () => void): void =>
    scene.after(delayMs, () => {
      const isEnded = page.isOver || signal?.aborted === true
      if (!isEnded && device.link === 'up' && device.linkChanges === linkChanges) arrive()
      else if (!isEnded && device.link === 'silent') travel(1000, arrive, lost)
      else lost()
    })

  const ask = async (sent: BodyInit | null): Promise<Response> => {
    const asked = new Request(new URL(url, site), {
      ...rest,
      body: sent,
      duplex: 'half'
    } as RequestInit)
    const offset =
      asked.headers.get('upload-offset') ?? /\d+/.exec(asked.headers.get('range') ?? '')?.[0]
    asked.headers.set('cookie', cookie)
    const response = await server.answer(asked)
    page.note(`${asked.method} ${new URL(asked.url).pathname} ${offset ?? ''}: ${response.status}`)
    if (Number(offset) > 0) scene.count(`transfer: a ${asked.method} from the middle`)
    return response
  }

  /** The second half of a large answer follows when the page has read the first. */
  const inHalves = (bytes: Uint8Array): ReadableStream<Uint8Array> =>
    new ReadableStream({
      start: stream => {
        const half = bytes.length >> 1
        const end = (): void => {
          stream.enqueue(bytes.subarray(half))
          stream.close()
        }
        const cut = (): void => {
          scene.count('transfer: a download is cut')
          page.input(() => stream.error(new TypeError('network error')))
        }
        stream.enqueue(bytes.subarray(0, half))
        // Few faults of the link would fall into a download, so a proxy cuts some too.
        travel(transferMs(half), scene.oneIn(2) ? cut : () => page.input(end), cut)
      }
    })

  const answer = async (): Promise<void> => {
    const response = await ask(body)
    const isLarge = Number(response.headers.get('content-length')) > smallBytesMax
    const bytes = isLarge ? new Uint8Array(await response.arrayBuffer()) : undefined
    const deliver = (): void => resolve(bytes ? new Response(inHalves(bytes), response) : response)
    travel(latencyMs(), () => page.input(deliver), fail)
  }

  const sendSecondHalf = (blob: Blob): void => {
    const cut = async (): Promise<void> => {
      scene.count('transfer: an upload is cut')
      fail()
      await ask(breakingOff(await blob.slice(0, blob.size >> 1).arrayBuffer()))
    }
    const lost = (): void => (blob.size > smallBytesMax ? scene.watch(cut()) : fail())
    travel(transferMs(blob.size / 2), () => scene.watch(answer()), lost)
  }

  if (signal?.aborted === true) reject(signal.reason)
  signal?.addEventListener('abort', () => reject(signal.reason))
  if (body instanceof Blob) travel(transferMs(body.size / 2), () => sendSecondHalf(body), fail)
  else travel(latencyMs(), () => scene.watch(answer()), fail)
  return promise
}

function breakingOff(start: ArrayBuffer): ReadableStream<Uint8Array> {
  return new ReadableStream({
    start: stream => stream.enqueue(new Uint8Array(start)),
    // This is how Node.js tells of a client that has gone.
    pull: stream => stream.error(Object.assign(new Error('aborted'), { code: 'ECONNRESET' }))
  })
}

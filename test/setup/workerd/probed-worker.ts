/**
 * Runs inside workerd: the real relay, with meters around its objects, and routes by which a test
 * hibernates an object or lets days pass. All objects of workerd share this module's state.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import {
  workerRelay,
  type RelayObjectClass,
  type WorkerRelayOptions
} from '../../../src/entry/relay-cloudflare.ts'
import type { Bindings, ObjectState } from '../../../src/relay/cloudflare/runtime/types.ts'
import { admitByCookie } from '../relay/admit-by-cookie.ts'

export type ProbedOptions = WorkerRelayOptions & { readonly admitsByCookie?: boolean }
export type Meters = typeof meters

type Handler = (...given: unknown[]) => unknown
type Handlers = Record<
  'fetch' | 'alarm' | 'webSocketMessage' | 'webSocketClose' | 'webSocketError',
  Handler
>
interface State extends ObjectState {
  readonly storage: ObjectState['storage'] & { getAlarm(): Promise<number | null> }
}

/** `awakeMs` is the time in which an object has an event or a timer. `timers` are those pending now. */
const meters = {
  workerRequests: 0,
  objectRequests: 0,
  messages: 0,
  rowsRead: 0,
  rowsWritten: 0,
  awakeMs: 0,
  wakes: 0,
  timers: 0
}
const inObject = new AsyncLocalStorage<AwakeTime>()
const unmetered = {
  now: Date.now,
  setTimeout: setTimeout.bind(globalThis),
  clearTimeout: clearTimeout.bind(globalThis)
}
let skippedMs = 0

export function probedWorker(
  { admitsByCookie = false, ...options }: ProbedOptions,
  evict: (stub: object) => Promise<void>
) {
  Date.now = () => unmetered.now() + skippedMs
  meterTimers()
  const relay = workerRelay({
    ...options,
    metrics: true,
    admit: admitsByCookie ? admitByCookie : undefined
  })
  const fetch = async (request: Request, env: Required<Bindings>): Promise<Response> => {
    const [, command, argument = '', name = ''] = new URL(request.url).pathname.split('/')
    if (command === 'relay') {
      meters.workerRequests++
      return relay.fetch(request, env)
    }
    if (command === 'alarm') return env.RELAY_MAILBOXES.getByName(argument).fetch(request)
    if (command === 'album-alarm')
      return env.RELAY_ALBUMS.getByName(argument).fetch(new Request('http://probe.invalid/alarm/'))
    if (command === 'skip') skippedMs += Number(argument)
    if (command === 'hibernate') await evict(env[argument as keyof Bindings].getByName(name))
    return Response.json(meters)
  }
  return {
    fetch,
    RelayTopic: metered(relay.RelayTopic),
    RelayMailbox: metered(relay.RelayMailbox),
    RelayLedger: metered(relay.RelayLedger),
    RelayAlbum: metered(relay.RelayAlbum)
  }
}

class AwakeTime {
  #causes = 0
  #changedMs = 0

  change(causes: 1 | -1): void {
    if (this.#causes > 0) meters.awakeMs += performance.now() - this.#changedMs
    this.#changedMs = performance.now()
    this.#causes += causes
  }
}

function metered(Inner: RelayObjectClass): RelayObjectClass {
  return class {
    readonly #inner: Handlers
    readonly #state: State
    readonly #awake = new AwakeTime()

    constructor(state: State, env: never) {
      meters.wakes++
      meterRows(state)
      this.#state = state
      this.#inner = new Inner(state as never, env) as Handlers
    }

    fetch(request: Request) {
      return request.url.includes('/alarm/')
        ? this.#ringIfDue()
        : this.#run('objectRequests', 'fetch', [request])
    }

    alarm() {
      return this.#run('objectRequests', 'alarm', [])
    }

    webSocketMessage(...given: unknown[]) {
      return this.#run('messages', 'webSocketMessage', given)
    }

    webSocketClose(...given: unknown[]) {
      return this.#run('objectRequests', 'webSocketClose', given)
    }

    webSocketError(...given: unknown[]) {
      return this.#run('objectRequests', 'webSocketError', given)
    }

    /** workerd's own scheduler does not know of the skipped time. */
    async #ringIfDue(): Promise<Response> {
      const { storage } = this.#state
      if (((await storage.getAlarm()) ?? Infinity) <= Date.now()) {
        await storage.deleteAlarm()
        await this.alarm()
      }
      return Response.json(meters)
    }

    async #run(meter: keyof Meters, event: keyof Handlers, given: unknown[]): Promise<unknown> {
      this.#awake.change(1)
      meters[meter]++
      const result = await inObject.run(this.#awake, () => this.#inner[event](...given))
      // The work on a message goes on after its handler has returned.
      await new Promise(resolve => unmetered.setTimeout(resolve, 0))
      await this.#state.storage.sync()
      this.#awake.change(-1)
      return result
    }
  }
}

function meterRows({ storage }: State): void {
  const { sql } = storage
  const [exec, setAlarm] = [sql.exec.bind(sql), storage.setAlarm.bind(storage)]
  sql.exec = (...query) => {
    const cursor = exec(...query)
    const rows = cursor.toArray()
    for (const name of ['rowsRead', 'rowsWritten'] as const)
      meters[name] += Number(Reflect.get(cursor, name))
    return { toArray: () => rows }
  }
  storage.setAlarm = wallMs => {
    meters.rowsWritten++
    return setAlarm(wallMs)
  }
}

/** A pending timer keeps its object awake. */
function meterTimers(): void {
  const owners = new Map<NodeJS.Timeout, AwakeTime>()
  const end = (timer: NodeJS.Timeout): void => {
    unmetered.clearTimeout(timer)
    owners.get(timer)?.change(-1)
    if (owners.delete(timer)) meters.timers--
  }
  const start = (run: () => void, delayMs: number): NodeJS.Timeout => {
    const timer = unmetered.setTimeout(() => {
      end(timer)
      run()
    }, delayMs)
    const owner = inObject.getStore()
    owner?.change(1)
    if (owner !== undefined) meters.timers = owners.set(timer, owner).size
    return timer
  }
  Object.assign(globalThis, { setTimeout: start, clearTimeout: end })
}

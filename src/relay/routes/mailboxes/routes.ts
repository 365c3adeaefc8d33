/**
 * The HTTP routes of *mailboxes*. A mailbox is one group's encrypted log, and consists of
 * *segments*. A member can list them, wait for a new one by a long poll, read one, append one, and
 * send a request about push notifications.
 *
 * A *transfer* is one request with its answer. The `meter` charges its traffic and its memory to
 * the caller's IP address, and throws a *refusal* at a limit. Next, the operator's option `admit`
 * may deny the request. If it does not, the `MailboxServer` answers. The calls on a mailbox's
 * WebSocket pass the same checks, through `guard`.
 */
import { Counts } from '../../../dynamo/core/containers/counts.ts'
import type { StoreError } from '../../../dynamo/core/errors.ts'
import { mailboxSegmentBytesMax } from '../../../dynamo/core/limits.ts'
import type { MailboxPort } from '../../../dynamo/ports/mailbox.ts'
import { socketSegmentBytesMax } from '../../../relay-formats/frames.ts'
import { segmentBytesOf } from '../../../relay-formats/listing.ts'
import { statuses } from '../../../relay-formats/mailbox-http.ts'
import { requestBytesMax } from '../../../relay-formats/push.ts'
import { checkAdmission, type Admit } from '../../admission/admit-hook.ts'
import type { SharedTransfer } from '../../admission/fair-shares.ts'
import type { Gate } from '../../admission/gate.ts'
import { costBytes, overheadBytes, RequestMeter } from '../../admission/request-meter.ts'
import type { MailboxServer } from '../../mailboxes/mailbox-server.ts'
import { isRefusal, refusal } from '../../mailboxes/refusal.ts'
import type { SocketCall } from '../../mailboxes/socket-session.ts'
import { actionIn, pushOffAnswer, pushRouteName, type PushRoute } from '../../push/route.ts'
import {
  httpRefusal,
  jsonAnswer,
  refusalStatuses,
  type Answer,
  type HttpRefusal
} from '../../transport/answers.ts'
import type { Caller, Transfer } from '../../transport/transfer.ts'
import { UploadProgress } from './upload-progress.ts'
import type { Route } from './url.ts'

export interface RouteDependencies {
  readonly store: MailboxServer
  readonly gate: Gate
  readonly admit: Admit | undefined
  readonly push?: PushRoute | undefined
  readonly report: (failure: unknown) => void
}

const malformed = (): StoreError => refusal('malformed')

export class MailboxRoutes {
  readonly requests: Counts<'list' | 'wait' | 'read' | 'append'> = new Counts()
  readonly meter: RequestMeter<HttpRefusal>
  readonly #uploads = new UploadProgress()
  readonly #dependencies: RouteDependencies
  readonly #listeners = {
    socket: { total: 0, byAddress: new Counts<string>() },
    'long poll': { total: 0, byAddress: new Counts<string>() }
  }

  constructor(dependencies: RouteDependencies) {
    this.#dependencies = dependencies
    this.meter = new RequestMeter(dependencies.gate, dependencies.report)
  }

  async serve(route: Route, transfer: Transfer): Promise<void> {
    const answer = await this.#answer(route, transfer).catch((error: unknown) => this.refuse(error))
    await this.meter.finish(transfer, answer)
  }

  /**
   * Runs `work` for a call on a socket, if it passes the checks of a request. Otherwise it rejects.
   * An `'event'` is news that the relay pushes by itself. The member has made no request for it, so
   * only `admit` is asked. With `'queue'` a member joins the mailbox's queue of writers, which is
   * checked like a write.
   */
  async guard<Result>(
    caller: Caller & SharedTransfer,
    id: string,
    call: SocketCall,
    work: () => Promise<Result>
  ): Promise<Result> {
    if (call === 'event') return this.#admit(caller, id, 'read').then(work)
    const isWrite = call === 'append' || call === 'queue'
    this.#dependencies.gate.charge(
      caller.address,
      costBytes.request + (isWrite ? costBytes.signature : 0)
    )
    // `meter.shares` divides the relay's memory among the IP addresses. It tells transfers apart by
    // their identity, so each call on the socket gets an object of its own.
    const transfer = { ...caller }
    this.meter.shares.enter(transfer)
    try {
      this.meter.shares.hold(transfer, overheadBytes.request + socketSegmentBytesMax)
      await this.#admit(caller, id, isWrite ? 'write' : 'read')
      if (call !== 'queue') this.requests.add(call, 1)
      const usesStorage = call === 'read' || call === 'append'
      return await (usesStorage ? this.meter.shares.useStorage(transfer, 0, work) : work())
    } finally {
      this.meter.shares.leave(transfer)
    }
  }

  /**
   * Counts a socket or a long poll, and returns the function that stops counting it. Throws a
   * refusal at the limit.
   *
   * Both are *listeners*, which only wait for news. They are counted apart from requests: a school
   * class that watches a group from one address must not use up the requests of its teacher.
   * Sockets and long polls are counted apart too, so that members' sockets leave read-only viewers
   * their long polls.
   */
  addListener(kind: 'socket' | 'long poll', address: string): () => void {
    const { addressRequestsMax, listenersMax } = this.#dependencies.gate
    const listeners = this.#listeners[kind]
    const ofAddress = listeners.byAddress.get(address) ?? 0
    if (listeners.total >= listenersMax || ofAddress >= addressRequestsMax)
      throw httpRefusal('busy', 'Too many viewers are waiting for news. Try later.')
    const count = (change: 1 | -1): void => {
      listeners.total += change
      listeners.byAddress.add(address, change)
    }
    count(1)
    return () => count(-1)
  }

  async #answer(route: Route, transfer: Transfer): Promise<Answer> {
    const { id, name, knownDigest, isLongPoll } = route
    const { store } = this.#dependencies
    const { method } = transfer
    this.meter.begin(transfer)
    const mailbox = store.mailbox(id, transfer.address)
    if (method === 'POST' && name === undefined) {
      await transfer.unlessAborted(() => this.#admit(transfer, id, 'write'))
      return this.#uploads.track(id, transfer, this.#append(transfer, mailbox))
    }
    if (method === 'POST' && name === pushRouteName) return this.#push(transfer, id)
    if (method !== 'GET') throw malformed()
    await transfer.unlessAborted(() => this.#admit(transfer, id, 'read'))
    if (isLongPoll) return this.#wait(transfer, mailbox, knownDigest)
    // A member who is sending a large segment asks here how many of its bytes have arrived.
    if (name === 'progress')
      return jsonAnswer(statuses.found, {
        receivedBytes: this.#uploads.receivedBytes(id, transfer)
      })
    return name === undefined
      ? this.#list(transfer, mailbox, knownDigest)
      : this.#read(transfer, route, name)
  }

  async #admit(
    { address, headers }: Caller,
    mailbox: string,
    access: 'read' | 'write'
  ): Promise<void> {
    const { admit, store } = this.#dependencies
    if (admit === undefined) return
    const isNew = access === 'write' && !(await store.has(mailbox))
    const writeAction = isNew ? 'create' : 'append'
    const action = access === 'read' ? 'read' : writeAction
    await checkAdmission(admit, { mailbox, action, address, headers })
  }

  async #list(transfer: Transfer, mailbox: MailboxPort, knownDigest: string): Promise<Answer> {
    this.requests.add('list', 1)
    const names = await mailbox.list(knownDigest)
    if (names === undefined) return { status: statuses.unchanged }
    const answer = jsonAnswer(statuses.found, { names })
    this.meter.countAnswer(transfer, answer)
    return answer
  }

  async #wait(transfer: Transfer, mailbox: MailboxPort, knownDigest: string): Promise<Answer> {
    this.requests.add('wait', 1)
    // While it waits, a long poll counts as a listener, and no longer as a request.
    this.meter.shares.leave(transfer)
    const removeListener = this.addListener('long poll', transfer.address)
    await transfer.longPoll(signal => mailbox.wait(knownDigest, signal)).finally(removeListener)
    return { status: statuses.waited }
  }

  async #read(
    transfer: Transfer,
    { id, offset, takesReplaced }: Route,
    name: string
  ): Promise<Answer> {
    const { store } = this.#dependencies
    this.requests.add('read', 1)
    // The bytes are charged before they are read, by the size in the segment's name. A client could
    // make up a name with any size, and so use up the relay's hourly traffic at no cost of her own.
    // So the segment must exist first. With `takesReplaced`, a segment also counts that an append
    // has just replaced, and that the relay still has in memory.
    if (!(await store.hasSegment(id, name, takesReplaced))) return { status: statuses.gone }
    const bytes = segmentBytesOf(name)
    if (!Number.isInteger(offset) || offset < 0 || offset > bytes) throw malformed()
    // The bytes before the offset are read and hashed too, so they count for the limits.
    this.#dependencies.gate.charge(transfer.address, offset)
    this.meter.countTraffic(transfer, 'sent', bytes - offset)
    const segment = await this.meter.shares.useStorage(transfer, bytes, () =>
      store.mailbox(id).read(name)
    )
    if (segment === undefined) return { status: statuses.gone }
    return { status: statuses.found, body: segment.subarray(offset) }
  }

  async #append(transfer: Transfer, mailbox: MailboxPort): Promise<Answer> {
    this.requests.add('append', 1)
    if (Number(transfer.headers['content-length']) > mailboxSegmentBytesMax) throw malformed()
    this.#dependencies.gate.charge(transfer.address, costBytes.signature)
    const segment = await this.meter.receive(transfer, mailboxSegmentBytesMax, malformed)
    const result = await this.meter.shares.useStorage(transfer, 0, () => mailbox.append(segment))
    return jsonAnswer(statuses[result.status], result)
  }

  /**
   * A request for push has a signature and may write, so it is admitted and charged like an append.
   */
  async #push(transfer: Transfer, id: string): Promise<Answer> {
    const { push, gate } = this.#dependencies
    if (push === undefined) return pushOffAnswer()
    await transfer.unlessAborted(() => this.#admit(transfer, id, 'write'))
    gate.charge(transfer.address, costBytes.signature)
    const body = await this.meter.receive(transfer, requestBytesMax, malformed)
    return this.meter.shares.useStorage(transfer, 0, () =>
      push.answer(id, actionIn(transfer.url), body, transfer)
    )
  }

  /** Turns any error into the answer of a refusal, and counts that refusal. */
  refuse(error: unknown): Answer {
    const refused = isRefusal(error) ? error : refusal('storage', error)
    const reason = this.meter.countRefusal(refused)
    return jsonAnswer(refusalStatuses[reason], { reason, message: refused.message })
  }
}

/**
 * The Durable Object of one *mailbox*, which is a group's encrypted log of *segments*. It serves
 * the relay's ordinary routes and sockets, on the object's own database.
 *
 * The object hibernates while it is idle, and loses its memory, but its WebSockets stay open
 * (`runtime/socket-object.ts`). A socket's `Snapshot` is what the object needs to serve that socket
 * again.
 */
import { assert } from '../../../dynamo/core/errors.ts'
import { heartbeat } from '../../../relay-formats/frames.ts'
import { gateFor } from '../../admission/gate.ts'
import { MailboxServer, type SegmentStorage } from '../../mailboxes/mailbox-server.ts'
import { MailboxRoutes } from '../../routes/mailboxes/routes.ts'
import { MailboxSockets, type SocketRoute } from '../../routes/mailboxes/sockets.ts'
import { routeOf } from '../../routes/mailboxes/url.ts'
import type { HostSocket, SocketHandler } from '../../transport/socket.ts'
import type { Caller } from '../../transport/transfer.ts'
import { objectPush } from '../push/object-push.ts'
import type { RelayContext } from '../runtime/context.ts'
import { callerOf, isUpgrade } from '../runtime/http.ts'
import { SocketObject, type Restorable } from '../runtime/socket-object.ts'
import type { Bindings, ObjectState } from '../runtime/types.ts'
import { FetchTransfer } from './fetch-transfer.ts'
import { LedgerClient } from './ledger-object.ts'
import { mailboxQuestionUrl } from './mailbox-question.ts'
import { StoredMailbox } from './stored-mailbox.ts'

type Snapshot = Caller & { readonly id: string }

/**
 * A relay counts some sockets against its limit for long polls, so that they cannot crowd out the
 * sockets that carry edits. An object counts only the sockets of its own mailbox, so it marks none
 * as a long poll, and they all share one limit.
 */
const socketRouteOf = ({ id }: Snapshot): SocketRoute => ({ id, isLongPoll: false })

export class MailboxObject extends SocketObject<Snapshot> {
  readonly #stored: StoredMailbox
  readonly #routes: MailboxRoutes
  readonly #sockets: MailboxSockets

  constructor(state: ObjectState, bindings: Bindings, context: RelayContext) {
    super(state, context, heartbeat)
    const { clock, quota, admit, report } = context
    // A relay sends a pong only after all news that is due, so a member takes a pong as proof that
    // she knows the newest segment. Normally Cloudflare's runtime sends the pong, without asking
    // this object. If Ada appends, that pong could reach Ben before the news of her segment, and he
    // would believe that he is current. So from the start of an append until each socket has been
    // told of it, `answerPingsDuring` turns the automatic pongs off, and the pings go to the
    // sockets' handlers.
    const whileTelling = (told: Promise<void>): void => void this.answerPingsDuring(told)
    const storage: SegmentStorage = {
      has: () => this.#stored.has(),
      list: id => this.#stored.list(id),
      read: (id, name) => this.#stored.read(id, name),
      append: (...request) => this.answerPingsDuring(this.#stored.append(...request))
    }
    const store = new MailboxServer(clock, async () => storage)
    const gate = gateFor(context, quota)
    this.#stored = new StoredMailbox(state.storage, new LedgerClient(bindings), context)
    const hasMailbox = (id: string): Promise<boolean> => store.has(id)
    const push =
      context.push &&
      objectPush(state.storage, { context: context.push, hasMailbox, clock, report })
    this.#routes = new MailboxRoutes({ store, gate, admit, push, report })
    this.#sockets = new MailboxSockets({ store, routes: this.#routes, gate, clock, whileTelling })
  }

  fetch(request: Request): Promise<Response> {
    // The mailbox's file store (its *album*) asks whether the mailbox still exists. That does not
    // postpone the mailbox's expiry, or a mailbox with files would never expire.
    if (request.url === mailboxQuestionUrl)
      return Promise.resolve(Response.json(this.#stored.has()))
    this.wake()
    const route = routeOf(request.url)
    assert(route !== undefined, 'the Worker passes on only the routes of mailboxes')
    if (isUpgrade(request)) {
      const caller = { ...callerOf(request), id: route.id }
      return this.accept(caller.address, socket =>
        this.#restorable(caller, this.#sockets.accept(socketRouteOf(caller), socket, caller))
      )
    }
    const transfer = new FetchTransfer(request, this.context.clock)
    this.#routes.serve(route, transfer).catch(this.context.report)
    return transfer.response
  }

  alarm(): Promise<void> {
    const hadSegments = this.#stored.has()
    const maintained = this.#stored.maintain().finally(() => {
      if (!hadSegments || this.#stored.has()) return
      // The mailbox has just expired. No frame tells of that, so its sockets are ended. Otherwise
      // their pongs would go on confirming a newest segment that is gone.
      this.wake()
      this.#sockets.stop()
    })
    return this.answerPingsDuring(maintained)
  }

  protected restore(
    sockets: readonly (readonly [HostSocket, Snapshot])[]
  ): readonly (Restorable<Snapshot> | undefined)[] {
    return sockets.map(([socket, caller]) =>
      this.#restorable(caller, this.#sockets.restore(socketRouteOf(caller), socket, caller))
    )
  }

  #restorable(
    caller: Snapshot,
    handler: SocketHandler | undefined
  ): Restorable<Snapshot> | undefined {
    // The runtime stores the snapshot in the socket's attachment, which is too small for some
    // cookies. So the headers are kept only if the operator's `admit` check will read them again.
    const snapshot = this.context.admit === undefined ? { ...caller, headers: {} } : caller
    return handler && { ...handler, snapshot: () => snapshot }
  }
}

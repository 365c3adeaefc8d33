/** `workerRelay`: binds the Worker and its classes of Durable Objects to one set of options. */
import { AlbumObject } from './albums/album-object.ts'
import { dispatch } from './dispatch.ts'
import { LedgerObject } from './mailboxes/ledger-object.ts'
import { MailboxObject } from './mailboxes/mailbox-object.ts'
import { contextOf, type WorkerRelayOptions } from './options.ts'
import type { Bindings, ObjectState } from './runtime/types.ts'
import { TopicObject } from './topic-object.ts'

/**
 * A class of Durable Objects for the Worker to export. Only Cloudflare's runtime instantiates it.
 */
export type RelayObjectClass = new (state: never, env: never) => object

/** What the module of a Worker exports. */
export interface WorkerRelay {
  /** The Worker's handler of requests. */
  readonly fetch: (request: Request, env: object) => Promise<Response>
  /** The class for the binding `RELAY_TOPICS`. An object connects the peers of one group. */
  readonly RelayTopic: RelayObjectClass
  /** The class for the binding `RELAY_MAILBOXES`. An object stores one mailbox. */
  readonly RelayMailbox: RelayObjectClass
  /**
   * The class for the binding `RELAY_LEDGER`. It has two objects: one keeps the quotas of all
   * mailboxes, and the other keeps the quotas of all files.
   */
  readonly RelayLedger: RelayObjectClass
  /**
   * The class for the binding `RELAY_ALBUMS`, which the option `files` needs. An object stores the
   * files of one mailbox. If the Worker was deployed without this class, add a migration with a new
   * tag and `"new_sqlite_classes": ["RelayAlbum"]`.
   */
  readonly RelayAlbum: RelayObjectClass
}

/**
 * Makes a relay with mailboxes for Cloudflare Workers. Call it once, at the top of the Worker's
 * module. Throws `ERR_OPTIONS`.
 *
 * @example const relay = workerRelay({ limits: { storedBytesMax: 2 ** 30 } })
 */
export function workerRelay(options: WorkerRelayOptions = {}): WorkerRelay {
  const context = contextOf(options)
  return {
    fetch: (request, env) => dispatch(request, env, context),
    RelayTopic: class extends TopicObject {
      constructor(state: ObjectState) {
        super(state, context)
      }
    },
    RelayMailbox: class extends MailboxObject {
      constructor(state: ObjectState, bindings: Bindings) {
        super(state, bindings, context)
      }
    },
    RelayLedger: class extends LedgerObject {
      constructor(state: ObjectState) {
        super(state, context)
      }
    },
    RelayAlbum: class extends AlbumObject {
      constructor(state: ObjectState, bindings: Bindings) {
        super(state, bindings, context)
      }
    }
  }
}

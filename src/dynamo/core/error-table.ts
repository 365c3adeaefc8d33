/**
 * Every error code with its class, its meaning and its remedy. This file has only a type, so its
 * texts add nothing to a bundle. `npm run tables` copies them into `docs/reference/errors.md`.
 */

/** Which class each code belongs to. */
export interface ErrorTable {
  /**
   * The key has no bytes, or the id of an entry to write is empty.
   * @remedy Give a key of at least one byte.
   */
  ERR_KEY_EMPTY: 'InvalidArgumentError'
  /**
   * A key is not a string, a `Uint8Array` or a pair `[list, item]`. Or the id of an entry, or the
   * name of a room, is not a string.
   * @remedy Convert it first, as with `String(id)`.
   */
  ERR_KEY_TYPE: 'InvalidArgumentError'
  /**
   * The key is a string with a lone surrogate, which UTF-8 cannot hold.
   * @remedy Repair it with `toWellFormed()`, or give the key as a `Uint8Array`.
   */
  ERR_KEY_NOT_UTF8: 'InvalidArgumentError'
  /**
   * The key has more bytes than a key may have.
   * @remedy Shorten it, or use a hash of it as the key.
   */
  ERR_KEY_TOO_LARGE: 'LimitError'
  /**
   * A value is not a well-formed string or a `Uint8Array`. In a collection, it does not fit the
   * data type or the schema.
   * @remedy Correct the value. To store objects, use a collection.
   */
  ERR_VALUE_TYPE: 'InvalidArgumentError'
  /**
   * A value, or a visitor's name and state, has more bytes than it may have. Or a file has more
   * than `fileBytesMax`.
   * @remedy Store a photo or another file with `dynamesh/files`, and keep its reference in the
   * entry. Make a long array the entries of a collection.
   */
  ERR_VALUE_TOO_LARGE: 'LimitError'
  /**
   * A batch has more writes or more bytes than it may have. Nothing was written.
   * @remedy Split it into several batches.
   */
  ERR_BATCH_TOO_LARGE: 'LimitError'
  /**
   * The value holds something that JSON cannot hold. The message says where.
   * @remedy Convert that part to plain JSON, or use a codec of your own.
   */
  ERR_VALUE_NOT_SERIALIZABLE: 'InvalidArgumentError'
  /**
   * A JSON value is nested too deeply.
   * @remedy Flatten it.
   */
  ERR_VALUE_TOO_DEEP: 'LimitError'
  /**
   * A stored value cannot be read as the collection's type, or is no Yjs update. Something else
   * wrote the key, a codec's value is not of its schema's type, or your codec, merge or upgrade threw.
   * @remedy Look at `cause`. Read the key as bytes with `peer.get`, and then replace or delete it.
   */
  ERR_VALUE_MALFORMED: 'CorruptionError'
  /**
   * This device has edited a Yjs document that was deleted at the same time. The edits are stored,
   * but the text that they build on is gone. Or an open document was edited while `isDeleted` was true.
   * @remedy Offer `details.text`, which has the typed letters, to the user. Then delete
   * `details.keys` with `force: true`. For an open document, call `restore()`, or close it.
   */
  ERR_DELETED: 'NotFoundError'
  /**
   * None of the collection's keys opens a value, or the value was altered or is not encrypted.
   * @remedy Add the missing key to the list. To give the entry up, call `peer.delete` with
   * `force: true`.
   */
  ERR_DECRYPTION: 'CorruptionError'
  /**
   * An option or an argument is unknown, has the wrong type, or is out of range.
   * @remedy Correct what the message names.
   */
  ERR_OPTIONS: 'InvalidArgumentError'
  /**
   * `r` or `w` is not a whole number from 1 to N.
   * @remedy Choose one in that range. N is the option `replicas`.
   */
  ERR_QUORUM_RANGE: 'InvalidArgumentError'
  /**
   * `timeoutMs` is not a whole number of milliseconds in the allowed range.
   * @remedy Choose one in the range that the message names.
   */
  ERR_TIMEOUT_RANGE: 'InvalidArgumentError'
  /**
   * The peers that would store a new key hold as many keys as they may. Existing keys can still be
   * written. One client is refused a little before the limit, so that it cannot take all the room.
   * Where a tab that is a member still has room, it takes the key, and the result says
   * `durable: false`.
   * @remedy Raise `keysMax`, or add a server. A deleted key keeps its place until
   * `tombstoneGraceMs` has passed. Then retry what `peer.refused()` has kept.
   */
  ERR_MAX_KEYS: 'LimitError'
  /**
   * The list has as many items as the grant of this client allows (`itemsMax`). Its items can still
   * be changed and deleted.
   * @remedy Delete an item, or issue a ticket with a larger `itemsMax`. Then retry what
   * `peer.refused()` has kept.
   */
  ERR_LIST_FULL: 'LimitError'
  /**
   * The key has as many concurrent values, or bytes of them, as it may. This usually comes from
   * writes without a context.
   * @remedy Merge `details.values`, and write the result with `details.context`.
   */
  ERR_TOO_MANY_SIBLINGS: 'LimitError'
  /**
   * The context is not what a call returned. It has the wrong type, or was cut short or altered.
   * @remedy Read the key again, and pass its context on unchanged.
   */
  ERR_CONTEXT_MALFORMED: 'ContextError'
  /**
   * The context belongs to another key or another cluster, or has a format that this version does
   * not read.
   * @remedy Read this key, and use the context of that read.
   */
  ERR_CONTEXT_FOREIGN: 'ContextError'
  /**
   * The context is larger than any that a peer gives out.
   * @remedy Read the key again, and use the new context.
   */
  ERR_CONTEXT_TOO_LARGE: 'ContextError'
  /**
   * `delete`, or the `put` of a collection with a codec, was called without a context.
   * @remedy Read the key first. Or pass `force: true` to delete what this peer can see now, and
   * `null` to put a new entry.
   */
  ERR_CONTEXT_REQUIRED: 'ContextError'
  /**
   * Fewer than W peers stored the write in time. If `outcome` is `indeterminate`, the write may
   * still become visible.
   * @remedy Try again with `details.requestId`, or with a smaller `w`. `members()` shows who is
   * away.
   */
  ERR_WRITE_QUORUM: 'QuorumError'
  /**
   * Fewer owners replied in time than the `r` that the call named, or not all values of a large key
   * arrived in time.
   * @remedy Try again, with a smaller `r` or a longer `timeoutMs`. After a `get`, `details.values`
   * has what came.
   */
  ERR_READ_QUORUM: 'QuorumError'
  /**
   * The owners of the key or list cannot be reached, or the group's data has not reached a newcomer
   * yet. This device keeps no copy, so nobody here can tell whether there is a value. For `keys()`
   * and `clear()`, the device has only a part of the list.
   * @remedy Show that it is loading, and try again, or `watch` it. To write meanwhile, use a `put`
   * without a context.
   */
  ERR_NOT_KNOWN_YET: 'QuorumError'
  /**
   * On the command line, the key has several concurrent values, so nothing was written. In a
   * program, the call does not fit the present state of the data, and the message says why. For
   * example, an update was made on top of an earlier edit that failed at the same moment. Or others
   * went on changing the key of `agree`, or a row of `derive`. Or another entry is at the
   * destination of a move, and `details.refusal` is `'entry exists'`.
   * @remedy On the command line, look at the values with `dynamesh get`, and repeat the command
   * with `--resolve`. In a program, follow the message. An update can be repeated. Before you
   * repeat an `agree`, read its value, because the call may have taken effect. For `derive`, let
   * only one version of `rows` write the list. For a move, give another `newId`.
   */
  ERR_CONFLICT: 'QuorumError'
  /**
   * The call was given up. Its `signal` aborted, a command was interrupted, or the leading tab went
   * away and the call could not be repeated.
   * @remedy Look at `outcome`, and call again if you still want to. An `indeterminate` write may
   * still become visible.
   */
  ERR_ABORTED: 'AbortError'
  /**
   * This peer, its storage or the owners have more work than they take.
   * @remedy Wait a few seconds, and try again with fewer calls in flight, or with a longer
   * `timeoutMs`. If it lasts, add a server.
   */
  ERR_OVERLOADED: 'LimitError'
  /**
   * The peer has stopped or left, or the storage or connection that was used is closed.
   * @remedy Call `createPeer` again.
   */
  ERR_CLOSED: 'ClosedError'
  /**
   * No reachable peer has room for the write, or a storage has no room for its migration:
   * `storageBytesMax`, the disk or the browser's quota is used up.
   * @remedy Free some space on the disk. At `storageBytesMax`, raise it or delete entries.
   */
  ERR_QUOTA: 'QuotaError'
  /**
   * The reachable peers hold as many writes as they may for owners that are away.
   * @remedy Bring those owners back, or evict them.
   */
  ERR_HINTS_FULL: 'LimitError'
  /**
   * The outbox of this device holds as many unsent writes as it may, so this write was not saved.
   * @remedy Let the device go online, and retry or discard what `refused()` lists.
   */
  ERR_OUTBOX_FULL: 'LimitError'
  /**
   * Reading or writing a storage or a file failed.
   * @remedy Check the disk and the rights to the file that the message names. In a browser, reload
   * the page.
   */
  ERR_IO: 'StorageError'
  /**
   * No tab of this site runs the shared peer at the moment. A service worker never runs it, and so
   * gets this error while no tab is open.
   * @remedy Open or reload the site, and try again.
   */
  ERR_NO_TAB: 'StorageError'
  /**
   * Another peer uses this storage. With `tabs: 'each'`, all databases of this name are in use.
   * @remedy Stop the other peer, close a tab, or choose another storage.
   */
  ERR_STORE_LOCKED: 'StorageError'
  /**
   * The storage has a format that this version does not read, or another tab runs a newer version.
   * Or an edit is of a field that the `upgrade` of a newer app has converted. Nothing was changed.
   * @remedy Install the version that the message names. In a browser, reload the page.
   */
  ERR_STORE_VERSION: 'StorageError'
  /**
   * The storage or the backup belongs to another cluster, or another tab uses the storage with
   * other options. Tabs must agree on `cluster`, `open`, `partitions`, `replicas`, `r`, `w` and
   * `durable`, and have a secret or an authority in common.
   * @remedy Use the options that it was made with, or choose another storage.
   */
  ERR_STORE_CLUSTER: 'StorageError'
  /**
   * The storage was deleted, unmounted or cleared while the peer ran.
   * @remedy Mount the disk again if it was unmounted. Try again after the event `storage:reopened`.
   */
  ERR_STORE_EVICTED: 'StorageError'
  /**
   * This is an `error` event. The storage is older than what others know of this peer, so it was
   * restored or copied. The peer goes on under a new replica id.
   * @remedy Make sure that no second copy of the folder runs. The other owners bring this one up to
   * date.
   */
  ERR_STORE_ROLLED_BACK: 'CorruptionError'
  /**
   * A stored row, or a file of the data folder, is damaged or missing.
   * @remedy The other owners replace a damaged row. For a folder that does not open, run
   * `dynamesh salvage`.
   */
  ERR_RECORD_CORRUPT: 'CorruptionError'
  /**
   * The backup is damaged, cut short, or no backup at all. `import` has merged the blocks before
   * the damage.
   * @remedy Use another copy.
   */
  ERR_BACKUP_CORRUPT: 'CorruptionError'
  /**
   * A backup or a restore lacks something, such as photos, partitions or the last changes. The
   * message says what.
   * @remedy Do what the message says. To accept the gap, give a command `--without`, and an export
   * `allowIncomplete: true`.
   */
  ERR_BACKUP_INCOMPLETE: 'StorageError'
  /**
   * The backup is so old that values which were deleted since could come back.
   * @remedy Pass `stale: 'merge'` to keep the deletes that the members remember,
   * `stale: 'restore'` to bring such values back, or `stale: 'skip'` to take only its unsent writes.
   */
  ERR_BACKUP_STALE: 'InvalidArgumentError'
  /**
   * `forget` or `signOut` found writes, text, actions or files that may exist only on this device.
   * Nothing was deleted, and `details` has the counts. From `stop` or `leave`, it means that a peer
   * in memory has ended with such writes, which may be lost. From `sent`, it means that no member
   * and no mailbox has taken them for 60 seconds. They are kept, and still go out.
   * @remedy Try again when a server can be reached, and retry or discard what `session.problems()`
   * or `peer.refused()` lists. Or pass `force: true` to give this work up. After a `stop`, make the writes again,
   * or run a script with a folder again, which has kept them.
   */
  ERR_UNSENT_WRITES: 'QuorumError'
  /**
   * An action keeps failing at the back ends, and the later actions of its device wait for it.
   * @remedy `dynamesh actions` shows its last error. Fix the cause, or abandon the action.
   */
  ERR_ACTION_STUCK: 'QuorumError'
  /**
   * The browser has no IndexedDB or no Web Locks, or denies them to this page.
   * @remedy Allow site data, or pass `storage: 'memory'` to run without keeping data.
   */
  ERR_IDB_UNAVAILABLE: 'StorageError'
  /**
   * The browser closed the database or did not open it in time, or a part of the database is
   * damaged.
   * @remedy Close the other tabs of the site, and reload the page.
   */
  ERR_IDB_CONNECTION_LOST: 'StorageError'
  /**
   * A message to or from another peer is larger than the protocol allows.
   * @remedy If it repeats between peers of your own, report it as a bug.
   */
  ERR_WIRE_FRAME_TOO_LARGE: 'ProtocolError'
  /**
   * A number in a message is cut short, too large, or not in its shortest form.
   * @remedy Nothing is needed if an unknown peer sent it. Between peers of your own, report it as a
   *   bug.
   */
  ERR_WIRE_BAD_VARINT: 'ProtocolError'
  /**
   * The other end of a connection was silent for too long, so the connection was closed.
   * @remedy The peer dials again by itself. If it repeats, check the network and the load of the
   * other peer.
   */
  ERR_WIRE_IDLE: 'ProtocolError'
  /**
   * A message goes on after its end.
   * @remedy Nothing is needed if an unknown peer sent it. Between peers of your own, report it as a
   *   bug.
   */
  ERR_WIRE_TRAILING_BYTES: 'ProtocolError'
  /**
   * The other peer shares no wire version with this one, because one of the two is too old. Or it
   * does not know a message or a command.
   * @remedy Upgrade the older of the two. Both keep their data.
   */
  ERR_WIRE_UNSUPPORTED: 'ProtocolError'
  /**
   * A message cannot be read, or is not authentic.
   * @remedy Check that the address leads to a peer, and that the command line has the version of
   * the running peer.
   */
  ERR_WIRE_MALFORMED: 'ProtocolError'
  /**
   * The other end sent something that was not due, so the connection was closed.
   * @remedy Nothing is needed if an unknown peer sent it. Between peers of your own, report it as a
   *   bug.
   */
  ERR_WIRE_UNEXPECTED: 'ProtocolError'
  /**
   * This code is never thrown. It exists for programs that name it.
   * @remedy An invalid reply in a comparison is reported by the event `peer:misconduct`: listen to
   * that.
   */
  ERR_AE_INVALID: 'ProtocolError'
  /**
   * The peers that were asked do not consider themselves owners of the key, because their view of
   * the ring differs.
   * @remedy Try again in a moment.
   */
  ERR_NOT_OWNER: 'ProtocolError'
  /**
   * The record that describes a member has a bad signature or impossible content, and was refused.
   * @remedy Look for reports of misconduct in `status()`.
   */
  ERR_MEMBER_RECORD_INVALID: 'ProtocolError'
  /**
   * The cluster has as many members, revocations in force, or clients with tickets that
   * `expireTickets` has ended, as it may.
   * @remedy Let members leave, or evict those that are gone. In place of a revocation, let the
   * peer's last ticket expire.
   */
  ERR_MEMBERS_FULL: 'LimitError'
  /**
   * No member has this peer id, nor one that begins or ends like it.
   * @remedy Take the id from `members()` or `dynamesh members`.
   */
  ERR_MEMBER_UNKNOWN: 'InvalidArgumentError'
  /**
   * The name fits several members.
   * @remedy Give more of the peer id.
   */
  ERR_MEMBER_AMBIGUOUS: 'InvalidArgumentError'
  /**
   * A peer was asked to evict or revoke itself.
   * @remedy Ask another peer, or call `leave`.
   */
  ERR_MEMBER_SELF: 'InvalidArgumentError'
  /**
   * The member that was to be evicted still answers.
   * @remedy Let it `leave`, or stop it first. If you evict it by `force`, it comes back at once.
   */
  ERR_MEMBER_REACHABLE: 'InvalidArgumentError'
  /**
   * Two running processes have the same peer id, as happens when a data folder was copied.
   * @remedy Stop one of them, and start it on an empty folder. A browser in a group with
   * `replicas: 'all'` takes a new id by itself.
   */
  ERR_DUPLICATE_IDENTITY: 'ProtocolError'
  /**
   * The peer is not let in: the secrets differ, or its ticket is missing, invalid or expired.
   * Over HTTP, the request has no valid login.
   * @remedy Give it the cluster's secret or a new ticket. The message says who refused, and why.
   */
  ERR_NOT_ADMITTED: 'NotAdmittedError'
  /**
   * An operator has revoked this peer. It is the code of `status().refusal`, and of `createPeer`
   * for a peer without data.
   * @remedy Save the unsent writes (`peer.outbox()`), and sign the user out. No ticket lets this
   * peer id in again.
   */
  ERR_REVOKED: 'NotAdmittedError'
  /**
   * The peer's ticket has no grant or role for this call. Or `revoke` was given a member without
   * `onlyClient: false`. Over HTTP, the login has no grant for the request, or the request comes
   * from another site.
   * @remedy Issue a ticket that allows the call, and call `renewTicket()`.
   */
  ERR_FORBIDDEN: 'NotAdmittedError'
  /**
   * The group was opened by a read-only link. Or `moveGroup` has begun to move this storage to a
   * new link.
   * @remedy Ask a member for the full link. After `moveGroup`, write in the new group, and repeat
   * that call if it was interrupted.
   */
  ERR_READ_ONLY: 'NotAdmittedError'
  /**
   * The app's model does not allow this write: it does not fit its collection, or the user's role.
   * `details.reason` says why, in words for the user.
   * @remedy Show the reason. Ask `can` before you offer an edit.
   */
  ERR_REJECTED: 'NotAdmittedError'
  /**
   * No server can check this write yet. The servers lack the app's model, theirs is older than the
   * page's, or too few of them answer. A device keeps the write and tries again, and an `error` event
   * tells of that.
   * @remedy Finish the deploy, and start each server with the model. If the message names a field
   * that you removed before a server of 0.11.0 first ran the model, add that field to `dropped` of
   * its collection.
   */
  ERR_DEFERRED: 'QuorumError'
  /**
   * Two peers differ in `cluster`, `partitions` or `replicas`.
   * @remedy Use the same values on all peers. The message lists what differs.
   */
  ERR_CLUSTER_CONFIG_MISMATCH: 'ConfigError'
  /**
   * An owner of the key of `agree` is a tab or a peer in memory. It can vanish with what it has
   * promised, and then two callers could both win.
   * @remedy Give such peers a ticket as clients, or the weight 0. In tests, use `dynamesh/testing`.
   */
  ERR_NOT_DURABLE: 'ConfigError'
  /**
   * A configuration file, a data folder or this platform cannot be used as it is. The installed
   * libp2p may lack a part that dynamesh needs, or `join` was given under jsdom.
   * @remedy Correct what the message names.
   */
  ERR_CONFIG: 'ConfigError'
  /**
   * None of the addresses in `join` is usable. As a warning in the log, it means that an address
   * has led to no peer so far.
   * @remedy Use a URL, or an address that `dynamesh start` prints. `status().joinFailures` has the
   * reasons.
   */
  ERR_BOOTSTRAP_ADDR: 'ConfigError'
  /**
   * The peer cannot listen on an address: the port is taken or forbidden, or the host is not this
   * machine.
   * @remedy Choose another port or host. Port 0 takes any free one.
   */
  ERR_LISTEN: 'ConfigError'
  /**
   * This Node.js is too old.
   * @remedy Install the version that the message names, or a newer one.
   */
  ERR_NODE_VERSION: 'ConfigError'
  /**
   * The browser lacks functions that dynamesh needs. You can show the message to the user. Before
   * Chrome 111, Firefox 119 and Safari 16.4, a page's script may fail before it gets this error.
   * @remedy Use Chrome or Edge 120, Firefox 126, Safari or iOS 17.4, or a later version.
   */
  ERR_BROWSER_TOO_OLD: 'ConfigError'
  /**
   * The page is not in a secure context, so the browser denies it WebRTC, locks and lasting
   * storage.
   * @remedy Serve the page over `https://`, or from `localhost`.
   */
  ERR_INSECURE_CONTEXT: 'ConfigError'
  /**
   * A peer without a secret or an authority was to listen, announce or join beyond its machine, to
   * open a storage that had a secret, or to revoke a peer.
   * @remedy Pass `secret` or `authority`. To let everybody in, pass `open: true`.
   */
  ERR_SECRET_REQUIRED: 'ConfigError'
  /**
   * An invite link is cut short or damaged, so nothing was joined.
   * @remedy Ask for the link again, and copy all of it. In a shell, put it in quotes.
   */
  ERR_INVITE: 'ConfigError'
  /**
   * The secret is empty, is easy to guess, or is not one line of text. Or its file has further
   * characters, such as quotes, that may or may not be part of the secret.
   * @remedy Make one with `createSecret()` or `dynamesh secret`, or take away what the message
   * names.
   */
  ERR_SECRET_WEAK: 'ConfigError'
  /**
   * A peer could not be reached, or a page could not load one of the library's scripts.
   * @remedy Check the address and the connection, and try again.
   */
  ERR_NETWORK: 'NetworkError'
  /**
   * A relay's mailbox could not be used. The relay is away, keeps no mailboxes, has refused this
   * group, or has sent data that no member has signed. The device has lost nothing.
   * @remedy The message names the cause. A peer retries its sync by itself. If `eraseMailbox` has
   * failed, call it again.
   */
  ERR_MAILBOX: 'NetworkError'
  /**
   * A command was typed wrongly, or a simulated cluster or another part of the library was used in
   * a way that cannot work.
   * @remedy Follow the message. `dynamesh COMMAND --help` has examples.
   */
  ERR_USAGE: 'UsageError'
  /**
   * On the command line, the key has no value, or the chosen sibling is a delete. Over HTTP, a
   * route or a collection may also be missing. For actions and derived lists, the message names an
   * action or a group that the back end does not know. A file is not uploaded yet or, with
   * `details.isDeleted`, is deleted.
   * @remedy Check the key with `dynamesh keys`. In a program, such a key has empty `values` and is
   * no error.
   */
  ERR_NOT_FOUND: 'NotFoundError'
  /**
   * dynamesh has hit a bug of its own. As an `error` event, it can also mean that one of your
   * listeners threw. If the message says that an invariant is broken, the peer has stopped, so that
   * it stores nothing wrong. Start it again on the same storage.
   * @remedy If the message names a listener, fix that. Otherwise report the message and its
   * `cause`.
   */
  ERR_INTERNAL: 'InternalError'
}

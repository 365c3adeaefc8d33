/** The options that a peer is started with. */
import type { Logger } from '../../dynamo/ports/logger.ts'
import type { IceServer } from '../../dynamo/ports/network.ts'
import type { Storage } from '../../dynamo/ports/storage.ts'
import type { TicketSource } from './access.ts'

/** Options of {@link createPeer}. */
export interface PeerOptions {
  /** Name of the cluster, 1..64 UTF-8 bytes. Peers of another name refuse each other. */
  readonly cluster: string
  /**
   * The shared secret that admits peers to the cluster. `npx dynamesh secret` makes one, and one
   * that is easy to guess is refused. In a list, the first is the new secret and the others are
   * still accepted; `docs/operating/servers.md` says how to change it.
   * @default none: the cluster stays on this machine
   */
  readonly secret?: string | readonly string[] | undefined
  /**
   * In place of a secret: the public half of the key that signs this cluster's tickets, from
   * `authorityOf(key)`. A list accepts several.
   * @default none
   */
  readonly authority?: string | readonly string[] | undefined
  /**
   * With `authority`: this peer's ticket, or a function of `{ peerId, signal }` that fetches one.
   * It is called at the start, when half of the ticket's time is left, and again after a failure.
   * If it is a client's ticket, it overrides the options `weight`, `durable`, `listen` and `relay`.
   * @default none
   */
  readonly ticket?: string | TicketSource | undefined
  /** True lets anyone who can reach a peer read and write everything. @default false */
  readonly open?: boolean | undefined
  /**
   * Where to find the cluster: URLs of servers, or of sites with a `dynamesh.json`
   * (`https://shop.example`, or in a page just `/mesh`), or multiaddrs
   * (`/ip4/127.0.0.1/tcp/4001/ws/p2p/12D3Koo…`). A URL is read again before every reconnect, so
   * servers may move or get new ids, and every 2 to 6 seconds while it does not answer. An address
   * that has never led to a peer gets one warning, and is still retried.
   * @default none; in a browser, the last ones given for this storage
   */
  readonly join?: string | readonly string[] | undefined
  /**
   * URLs of relays that run `dynamesh relay`, such as `https://relay.example`. A relay introduces
   * the peers that have the same secret, and forwards their encrypted traffic where WebRTC fails.
   * It is no member. The secret must come from `createSecret` or `createInvite`. A relay that is
   * away is tried every 2 to 6 seconds. Only a new, empty peer waits at its start, up to
   * `timeoutMs`, for the data of whoever is online. While `secret` is a list, the peer meets the
   * peers of each secret in it.
   * @default none
   */
  readonly relays?: string | readonly string[] | undefined
  /**
   * Keeps an encrypted copy of the group's data at each relay that keeps mailboxes, so that edits
   * reach members who are never online together. Whoever has the invite can then read the data
   * while nobody is online. Needs `relays` and `replicas: 'all'`. If you pass `true`, a relay
   * without mailboxes is reported as `'away'`.
   * @default true for an invite
   */
  readonly mailbox?: boolean | undefined
  /** @hidden A field of an invite, so that `...invite` fits. Only `moveGroup` acts on it. */
  readonly replaces?: readonly string[] | undefined
  /**
   * A field of an invite. `encrypted` values and backups are bound to this name, so that they open
   * under each link of their group.
   * @default the name in `cluster`
   */
  readonly firstCluster?: string | undefined
  /** @hidden A field of an invite, so that `...invite` fits. Only `dynamesh/groups` acts on it. */
  readonly roster?: string | undefined
  /**
   * Says that this device has created the group, so that no data can be missing. The peer starts
   * without waiting for anybody, and its `firstSync` is `'complete'`. `dynamesh/groups` sets it.
   * @default false
   */
  readonly founder?: boolean | undefined
  /**
   * Says that the group has a founder, so that an empty mailbox is one that the relay has lost. A
   * new device then stays a newcomer until it has the group's data. It may upload its own edits
   * before that, but downloading them does not make a peer's `firstSync` `'complete'`.
   * @default true for a link that names an owner
   */
  readonly invited?: boolean | undefined
  /**
   * Says that the group may have data already. A new storage then begins as a *newcomer*, for
   * whom a missing key is `ERR_NOT_KNOWN_YET`, and no list is whole. That ends with her first sync,
   * or when the relay has answered and nobody has data for her.
   * @default true for an invite, unless it is spread from the object that `createInvite` has returned
   */
  readonly fromLink?: boolean | undefined
  /**
   * Under Node.js, finds the cluster's other peers on the local network by mDNS, so that none needs
   * `join` or a fixed address. A secret must come from `createSecret`.
   * @default false
   */
  readonly lan?: boolean | undefined
  /**
   * A folder under Node.js, the name of a database in a browser, `'memory'`, or a {@link Storage}
   * of your own.
   */
  readonly storage: string | Storage
  /**
   * For a browser with a named storage. With `'shared'`, all tabs of the origin share one peer.
   * With `'each'`, every tab has a peer and a database of its own. A shared peer uses the `join`
   * addresses and `ticket` functions of all tabs, and the other options of the leading tab. In the
   * other tabs, `status()`, `members()`, `ring()` and `metrics()` may be a second old.
   *
   * With `'each'`, the offline writes of a closed tab are still sent after you change to
   * `'shared'`. If one is refused, `refused()` lists it in the tab that reuses the database.
   * @default 'shared'
   */
  readonly tabs?: 'shared' | 'each' | undefined
  /**
   * Partitions of the ring (Q), a power of two; the same on all peers for the cluster's life.
   * @default 1024
   */
  readonly partitions?: number | undefined
  /**
   * Owners of each partition (N); the same on all peers. `'all'` is full replication: every
   * member stores everything, and reads and writes alone.
   * @default 3
   */
  readonly replicas?: number | 'all' | undefined
  /**
   * Replies that a `get` waits for (R). With fewer, it returns this peer's local copy and says so.
   * @default a majority of N, so 2 of 3; 1 with `replicas: 'all'`
   */
  readonly r?: number | undefined
  /**
   * Durable acknowledgements that a `put` waits for (W). With fewer, the `put` fails. The exception
   * is a peer whose option `durable` is false, such as a user's device, which can write offline.
   * @default a majority of N, so 2 of 3; 1 with `replicas: 'all'`
   */
  readonly w?: number | undefined
  /**
   * Request timeout in milliseconds. On a device, a request that waits for the disk or in a queue
   * times out only after this long without any progress there. A `timeoutMs` that is given to a
   * single call always counts from that call.
   * @default 5000
   */
  readonly timeoutMs?: number | undefined
  /**
   * Each request waits an overload out: it retries with growing pauses until its `timeoutMs`. With
   * false, it fails at once with `ERR_OVERLOADED`.
   * @default true
   */
  readonly retryOnOverload?: boolean | undefined
  /**
   * Share of the ring relative to other peers; a peer with 0 holds no replicas and counts for no
   * quorum. It cannot write while it is alone, unless it is a client with a ticket. A peer that is
   * not durable, and names no weight, becomes an owner only beside fewer than `replicas` servers.
   * @default that of a server's last run; else 4 under Node.js, 1 in a browser, in a script and with
   * storage 'memory'
   */
  readonly weight?: number | undefined
  /**
   * True for a peer that is expected to keep its disk and come back. If false, as on a user's
   * device, a `put` without an explicit `w` succeeds on the local disk alone while other peers are
   * unreachable. The write is handed off to its owners later. A new folder with `join` is a script,
   * and so not durable, unless it names `listen`, `announce`, `zone`, `weight` or `replicas: 'all'`.
   * So is a new folder with a group's invite, unless it names one of the first four. A folder stays
   * what its first run has made it, unless it gets `join` after it has only run alone without these
   * options. It is then a script, and hands its data to the servers.
   * @default true under Node.js, false in a browser, in a script and with storage 'memory'
   */
  readonly durable?: boolean | undefined
  /**
   * The failure domain: a rack, a data centre. Owners of a partition are in different zones while
   * there are enough, and in every zone where N is enough for that.
   * @default that of a server's last run, or else none
   */
  readonly zone?: string | undefined
  /**
   * Addresses to listen on. With `relays`, a Node.js peer needs no open port, and dials browsers by
   * WebRTC. For WebRTC between two Node.js peers, give one of them `['/webrtc']`. An address may be
   * public: the peer limits its handshakes with strangers, and serves its members meanwhile.
   * @default TCP and WebSocket on free ports under Node.js, of all interfaces where there is a
   * secret; relays and WebRTC in a browser
   */
  readonly listen?: readonly string[] | undefined
  /**
   * Addresses to publish instead of the ones observed, e.g. behind a proxy. Leave the peer id out:
   * if an address ends in another peer's id, the peer warns and publishes its own.
   * @default []
   */
  readonly announce?: readonly string[] | undefined
  /** Forward connections for others. @default true under Node.js, false in a browser */
  readonly relay?: boolean | undefined
  /**
   * STUN and TURN servers for WebRTC, e.g. `[{ urls: 'stun:edge.example' }]`. For credentials that
   * expire, give a function that fetches the list. It is called for a new WebRTC connection, at
   * most once a minute. A TURN server also needs `username` and `credential`, and the URLs
   * `turn:edge.example` and `turn:edge.example?transport=tcp`. Clients with tickets never connect
   * to each other.
   * @default none: browsers in different networks talk through a server
   */
  readonly iceServers?:
    | readonly IceServer[]
    | (() => readonly IceServer[] | Promise<readonly IceServer[]>)
    | undefined
  /**
   * Addresses or networks of your reverse proxies, e.g. `['127.0.0.1', '10.0.0.0/8']`. The limits
   * for unauthenticated peers then count the client that `X-Forwarded-For` names, and not the
   * proxy. At such a limit, the address with the most connections loses one first. A heartbeat
   * after 20 seconds of silence keeps a proxy from closing an idle connection.
   * @default none
   */
  readonly proxies?: readonly string[] | undefined
  /**
   * Absence in milliseconds after which this peer evicts a member that is not durable (a tab that
   * was closed). A peer without any connection evicts nobody, since it may be the one that is away.
   * A closed tab keeps its place for this long, so a reload moves no data.
   * @default 600,000
   */
  readonly evictAfterMs?: number | undefined
  /**
   * Milliseconds for which a new peer must stay connected before it owns partitions, so that short
   * visits move no data. Meanwhile it reads and writes, but is in no other peer's `members()`. Use
   * 0 where a few devices must go on together without their server. With `replicas: 'all'` a peer
   * never waits. If no server stores data, a new peer normally does not wait either, because the
   * data is then only in tabs, and needs another copy. To make it wait even then, for as long as an
   * owner is online, set more than 60,000.
   * @default 60,000 in a browser, 0 under Node.js
   */
  readonly settleMs?: number | undefined
  /**
   * Time in milliseconds after which a deleted key is dropped, once all owners hold the delete, or
   * with `replicas: 'all'` those that are online. A small grave keeps its value from coming back.
   * At least 60,000; best the same on all peers. A tombstone takes about 200 bytes.
   * @default 86,400,000 (24 hours)
   */
  readonly tombstoneGraceMs?: number | undefined
  /**
   * Maximum number of bytes to store. Deletes and the peer's own metadata may exceed it by an
   * eighth, or by 1 MiB if that is more.
   * @default unlimited under Node.js, 256 MiB in a browser
   */
  readonly storageBytesMax?: number | undefined
  /**
   * Maximum number of keys to store. Handoff, repair and joins stop at 15/16 of it: raise it before
   * then. A deleted key counts until `tombstoneGraceMs` has passed.
   * @default 10,000,000
   */
  readonly keysMax?: number | undefined
  /**
   * Maximum bytes of cached copies: keys read or written through this peer that its replica does
   * not hold, cached for offline reads. They count towards `storageBytesMax` and are evicted first.
   * 0 keeps nothing.
   * @default 64 MiB; in a browser's database half of what the browser offers, up to 1 GiB
   */
  readonly keptBytesMax?: number | undefined
  /** Where diagnostics go. @default warnings and errors go to the console */
  readonly logger?: Logger | undefined
}

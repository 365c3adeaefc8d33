/** The public types of `startServer`. */
/// <reference types="node" preserve="true" />
import type { Server } from 'node:http'
import type { BackupStatus } from '../../store/api/backup.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { Live } from '../../store/support/live.ts'
import type { ActionDefinitions } from '../actions/definition.ts'
import type { ActionServer } from '../actions/types.ts'
import type { BackupOptions } from './backup/options.ts'
import type { FilesHandler } from '../files/server/handler.ts'
import type { FilesHandlerOptions } from '../files/server/options.ts'
import type { HttpLogin, Nobody } from '../http/options.ts'
import type { BackgroundOptions, Jobs } from '../jobs/types.ts'
import type { SessionHandlerOptions } from '../session/handler.ts'
import type { AppRules } from '../model/rules.ts'
import type { TeamServer } from '../members/types.ts'
import type { ServeUsersOptions, UserServer } from '../members/erasure-types.ts'

type Shared = 'login' | 'origins' | 'onError'
type Login = Omit<HttpLogin, 'grants'> & { readonly grants?: HttpLogin['grants'] | undefined }
/** An app without the option `model` or `teams` has none. */
type TeamsOf<Rules> = Rules extends AppRules ? TeamServer<Rules> : undefined

/** The options of `startServer`. */
export interface ServerOptions<
  Extra = void,
  Rules extends AppRules | undefined = undefined,
  JobRules = NoInfer<Rules>
> extends BackgroundOptions<Rules, JobRules> {
  /** The name of the app, in up to 64 bytes. It stays the same for as long as the app has data. */
  readonly cluster: string
  /**
   * The app's folder, which is made if it is missing. It has the store in `server/`, the `uploads/`,
   * the `key`, `app.json` with the app's name and which key it has, and `control.sock`, by which
   * commands reach the app. Open files of your own there only after `await startServer`, which may
   * restore them.
   */
  readonly data: string
  /**
   * Your own login. It gives `{ user }` for a request, and any falsy result if nobody is logged in.
   * It may add `grants` to those of `teams`, and `limits`. It must not read the request's body.
   * `user` may be any text of up to 512 bytes, which is enough for the issuer and the subject of
   * OpenID Connect. Names are compared exactly: `Ada` and `ada` are two users, and so are two
   * Unicode spellings of `José`.
   */
  readonly login: (request: Request, extra: Extra) => Login | Nobody | Promise<Login | Nobody>
  /**
   * The result of `defineModel`. The server refuses each write of a page that does not fit it.
   * @default none
   */
  readonly model?: Rules | undefined
  /**
   * In place of `model`, the result of `defineTeams`: roles without types, so no value is checked.
   * @default none: users have only the `grants` of `login`
   */
  readonly teams?: Rules | undefined
  /** Gives the actions that this server decides, by name. @default none */
  readonly actions?: ((peer: Peer, teams: TeamsOf<NoInfer<Rules>>) => ActionDefinitions) | undefined
  /**
   * Erases what only your app knows of a user, such as rows in SQL, for `users.erase` and
   * `dynamesh erase`. It may run several times, and is repeated if it throws. In
   * `onErase(user, { eraseGroup })`, a call like `await eraseGroup('cart:ada')` erases all that a
   * grant for that prefix covers.
   * @default none
   */
  readonly onErase?: ServeUsersOptions['onErase']
  /**
   * Options of `filesHandler`, such as `mayDelete`, `fileBytesMax` or a `storage` in S3.
   * `DYNAMESH_FILES` is `s3://BUCKET/FOLDER` or a bucket's URL, with the same `AWS_` variables as
   * the backup. The next start moves the uploads there, so keep the variable set.
   * @default the bucket in the variable `DYNAMESH_FILES`, or else the folder `uploads` in `data`, at `/mesh/files`. With `teams`, `mayDelete` is `'writers'`
   */
  readonly files?: Partial<Omit<FilesHandlerOptions, Shared>> | undefined
  /**
   * The options `lifetimeMs`, `devicesMax` and `path` of `sessionHandler`.
   * @default ten minutes, for 100 connected devices of a user, at `/mesh/session`
   */
  readonly session?: Pick<SessionHandlerOptions, 'lifetimeMs' | 'devicesMax' | 'path'> | undefined
  /** Other sites whose pages may send requests, such as `'https://app.example'`. @default none */
  readonly origins?: readonly string[] | undefined
  /**
   * Gets the error of each request that is answered with 500, and each failure of an action, a
   * job or a hook.
   * @default they are written to the console
   */
  readonly onError?: ((error: unknown) => void) | undefined
  /**
   * Whoever has this key can read and write everything.
   * To keep it out of the folder and out of backups, move the text of the file `key` into
   * `DYNAMESH_KEY`.
   * @default the variable `DYNAMESH_KEY`, or else the file `key` in `data`, which the first start makes
   */
  readonly key?: string | undefined
  /**
   * Where the app backs itself up while it runs, such as `'s3://plumbers/backup'`. If the app
   * starts without a store, it restores itself from there. With `false` there is no backup, even if
   * `DYNAMESH_BACKUP` is set. After a clean stop, the next machine takes the backup over without
   * waiting.
   *
   * A long restore logs its progress. If the bucket becomes unreachable, the restore waits for up
   * to ten minutes. If the process is killed during a restore, the next start keeps the uploads
   * that were restored already.
   * @default the variable `DYNAMESH_BACKUP`, or else none
   */
  readonly backup?: string | BackupOptions | false | undefined
  /**
   * The URLs of all machines that run this app, such as `'http://10.0.0.1:3000'`. Each machine
   * stores the app's data. All need the same `key`, and must store their files in a bucket.
   *
   * A machine with an empty folder starts only once it has got the data from the others. Meanwhile
   * it may warn that its own URL does not answer. A store without any user's data counts as empty
   * too, unless it has met another machine or written the backup.
   *
   * A machine that has its data starts even if no other machine answers, and logs a warning. But if
   * it has met other machines before, it does not report itself as ready until it reaches one.
   * @default the variable `DYNAMESH_MACHINES`, with commas between them
   */
  readonly machines?: readonly string[] | undefined
  /**
   * How long this machine may serve its logged-in users alone while it reaches no majority of
   * `machines`: from 5 seconds to 30 days. The time counts from when it last caught up with the
   * others. A member who is removed elsewhere keeps her access here for that time.
   * @default none: without a majority, the machine gives no tickets for teams
   */
  readonly islandMs?: number | undefined
  /**
   * The URLs of servers that have the app's data. If `data` has no store, this app server then
   * stores nothing itself.
   * @default the variable `DYNAMESH_JOIN`, with commas between them
   */
  readonly join?: readonly string[] | undefined
  /**
   * The addresses or networks of your proxies on other machines, whose `X-Forwarded-For` is
   * trusted. A proxy on this machine is always trusted. Name `172.16.0.0/12`, for example, for a
   * proxy outside of a container. If a request comes through a proxy that you have not named, the
   * header is ignored, because a visitor could have forged it. All visitors behind that proxy then
   * share the rate limit of one address.
   * @default the variable `DYNAMESH_PROXIES`, with commas between them
   */
  readonly proxies?: readonly string[] | undefined
  /**
   * Confirms that you intend to start with an empty folder or a new key. The first start with a key
   * of your own needs this option too.
   *
   * An empty folder or a new key can also mean that a volume was lost. An empty store would then
   * tell each device that its lists are empty, and the devices would hand their unsent work to that
   * wrong store. So without this option, the server refuses to start, or turns away the devices
   * that have the app's earlier data. Those browsers work offline meanwhile. With `true`, the
   * server starts, and lets those devices in from then on. With `NODE_ENV=production`, `true` does
   * not count, because it would never expire. Set the variable there.
   * @default true if the variable `DYNAMESH_START_ANEW` is today's date, or is 1 outside production
   */
  readonly startAnew?: boolean | undefined
  /**
   * How long the start waits for a folder that another process still uses, and with an empty folder
   * for one of `machines` to answer.
   * @default 30,000
   */
  readonly folderWaitMs?: number | undefined
  /**
   * Further options of `createPeer`. While you replace the app's `key`, name the public halves of
   * the earlier keys in its `authority`, so that they are still accepted.
   * @default warnings go to the console
   */
  readonly peer?:
    | Omit<PeerOptions, 'cluster' | 'storage' | 'join' | 'proxies' | 'ticket' | 'secret' | 'open'>
    | undefined
}

/** The continuous backup of an app. */
export interface AppBackup {
  /**
   * Says how far behind the backup is, and what is wrong with it.
   *
   * `ok` means that the backup is at most a minute behind, and that the bucket has listed all that
   * a restore needs. After a start, the state is `starting` until the bucket has that start's
   * snapshot. If you restore to a moment in that period, the restore reports which changes may be
   * missing. While the bucket is away or full, the app goes on, and holds up to 64 MiB of changes
   * in memory. Beyond that it sends a new snapshot.
   *
   * `/mesh/health/backup` answers 503 while the backup is `failing`, is off, or has been `starting`
   * for 15 minutes, and `/mesh/health` stays 200. `dynamesh status` shows a problem with its remedy.
   * The log has it when it begins, every ten minutes, and when it ends.
   *
   * @example const behindMs = mesh.backup?.status().behindMs
   */
  status(this: void): BackupStatus
  /**
   * The same as Prometheus text: `dynamesh_backup_behind_seconds` and `dynamesh_backup_failing`.
   *
   * @example const backupMetrics = mesh.backup?.metrics()
   */
  metrics(this: void): string
}

/** The back end of an app. Its functions need no `this`. */
export interface AppServer<Extra = void, Rules extends AppRules | undefined = undefined> {
  /** Reads and writes all data of the app, as in `peer.collection(...)`. */
  readonly peer: Peer
  /** Has `get`, `serve`, `list`, `copy`, `delete` and `deleteGroup` for the files of the app. */
  readonly files: FilesHandler<Extra>
  /** Has `roleOf`, `add`, `remove` and the other calls for teams. It needs the option `model` or `teams`. */
  readonly teams: TeamsOf<Rules>
  /** Has `status` and `metrics`. It is `undefined` for an app without a continuous backup. */
  readonly backup?: AppBackup | undefined
  /**
   * With the option `islandMs`: `'connected'` to a majority, an `'island'` that serves its users alone,
   * or `'expired'` when that time is over.
   */
  readonly island?: Live<'connected' | 'island' | 'expired'> | undefined
  /** Has `erase`, which deletes a user's data, and locks her out. */
  readonly users: UserServer
  /** Has the `metrics` of the actions. It is `undefined` for an app without actions. */
  readonly actions: ActionServer | undefined
  /** Has `start`, which starts a background job. */
  readonly jobs: Jobs
  /**
   * Answers all requests below `/mesh` on a server of `node:http` or `node:https`, before its own
   * listeners see them, and takes the WebSockets there. `login` gets the request of Node.js as its
   * second argument.
   *
   * With `machines` or `proxies`, the server keeps an idle connection for 620 seconds, unless you
   * have changed its `keepAliveTimeout`.
   *
   * @example mesh.attach(createServer().listen(3000))
   */
  attach(this: void, server: Server): void
  /**
   * Answers a request below `/mesh`, and never rejects. Use it in place of `attach` where a
   * framework owns the server. That server then passes on the WebSockets by itself, and closing it
   * calls `stop`. `extra` goes to `login`.
   *
   * It finds the Node.js server by the first request that it answers. Like `attach`, it leaves your
   * own WebSockets alone.
   *
   * @example const response = await mesh.handle(new Request('http://localhost/mesh/health'))
   */
  handle(this: void, request: Request, extra: Extra): Promise<Response>
  /**
   * Gets a public file from whichever of `machines` has it, and answers 404 if none does. Mount it
   * behind your static files, so that a page finds its scripts while a deploy runs two versions.
   *
   * @example const script = await mesh.fromOtherMachines(new Request('http://localhost/assets/main-4f2a.js'))
   */
  fromOtherMachines(this: void, request: Request): Promise<Response>
  /**
   * Says who is logged in, for `renderedEntries`. A user who has signed out offline still has a
   * valid cookie, so your own `login` would accept her. This call refuses her.
   *
   * @example const login = await mesh.login(new Request('http://localhost/'))
   */
  login(this: void, request: Request, extra: Extra): Promise<HttpLogin | undefined>
  /**
   * Ends the tickets of all devices of a user, which then fetch new ones. Call it after you have
   * changed the user's grants, or ended the user's login. If it rejects, call it again. A connected
   * device has its new ticket within a second, and is locked out if it shows none within three.
   *
   * @example await mesh.renew('ada')
   */
  renew(this: void, user: string): Promise<void>
  /**
   * A secret of 64 hexadecimal digits for another library, such as the one that signs cookies. It
   * follows from the app's key and `purpose`, so all machines have the same, and it needs no
   * backup.
   *
   * It changes with the file `key` or the variable `DYNAMESH_KEY`. Better Auth signs cookies and
   * encrypts second factors with it, so put the old result into `BETTER_AUTH_SECRET` before you
   * replace the key. Otherwise all users must log in again, and set up their second factors again.
   * Passwords and passkeys do not depend on it.
   *
   * @throws `ERR_CONFIG` after the key was replaced, until a start with `DYNAMESH_START_ANEW` has
   * confirmed the new secrets
   *
   * @example const cookieSecret = mesh.secretFor('accounts')
   */
  secretFor(this: void, purpose: string): string
  /**
   * Lets running actions and jobs end, for up to 20 seconds. Then it closes the WebSockets, and frees the
   * folder. Your own HTTP server stays open, and `/mesh` answers 503.
   *
   * On one of several `machines`, it first lets a load balancer move the traffic away:
   * `/mesh/health/ready` begins to fail, and the machine goes on serving for 12 seconds. If nobody
   * has asked that route in the last minute, it goes on for only three seconds.
   *
   * `SIGTERM` and `SIGINT` call this and then end the process, unless you listen for them yourself.
   *
   * @throws StoreError `ERR_BACKUP_INCOMPLETE`, once all has stopped, if the continuous backup may
   * lack something. Keep the folder then.
   * @example await mesh.stop()
   */
  stop(this: void): Promise<void>
}

import type { ComponentChildren } from "preact";
import { useContext, useEffect, useMemo, useState } from "preact/hooks";
import type { Client, Me, WalraftError } from "../client/mod.ts";
import { AccessView } from "./access/access_view.tsx";
import { ClusterView } from "./cluster/cluster_view.tsx";
import { useWatched, useWatchedBy, WatchContext } from "./cluster/use_watched.ts";
import { CodeView } from "./code/code_view.tsx";
import { DataView } from "./data/data_view.tsx";
import { EnterForm } from "./enter_form.tsx";
import { FleetBar, LocationNote } from "./fleet/fleet_notes.tsx";
import { FleetContext, useFleet, useLocation } from "./fleet/use_fleet.ts";
import { ConnectionNote } from "./frame/connection_note.tsx";
import { CreateDialog } from "./frame/create_dialog.tsx";
import { DatabasePicker } from "./frame/database_picker.tsx";
import { describePointInTime } from "./frame/point_in_time.ts";
import { PointInTimeField } from "./frame/point_in_time_field.tsx";
import { TopBar } from "./frame/top_bar.tsx";
import { useDatabases } from "./frame/use_databases.ts";
import { MountNote } from "./mounts/mount_notes.tsx";
import { MountContext, useMountOf } from "./mounts/use_mount.ts";
import { MessageList } from "./parts/message_list.tsx";
import { closeAllMessages, showError } from "./parts/messages.ts";
import { go, type Place, redirect, toPlace, usePlace, type ViewName, VIEWS } from "./place.ts";
import { clientFor, storedToken, storeToken, type ViewProps, watchFor } from "./session.ts";
import { SqlView } from "./sql/sql_view.tsx";
import { StatementsView } from "./statements/statements_view.tsx";
import { ONE_DATABASE } from "./statements/use_statistics.ts";
import { TimelineView } from "./timeline/timeline_view.tsx";
import { forgetUserInput } from "./user_input.ts";
import "./frame/frame.css";

const COMPONENTS = {
  data: DataView,
  sql: SqlView,
  code: CodeView,
  timeline: TimelineView,
  statements: StatementsView,
  cluster: ClusterView,
  access: AccessView,
};

/** Returns the views available to a role. A monitor token cannot read data. */
function viewsFor(role: Me["role"]): readonly ViewName[] {
  return role === "monitor" ? ["statements", "cluster"] : VIEWS;
}

function titlesFor(role: Me["role"]): Readonly<Record<ViewName, string>> {
  const access = role === "admin" ? "Access and backups" : "Backups";
  return {
    data: "Data",
    sql: "SQL",
    code: "Code and jobs",
    timeline: "Timeline",
    statements: "Statements",
    cluster: "Cluster",
    access,
  };
}

/** The root component. It shows the sign-in form if the cluster requires a token. */
export function App() {
  const [token, setToken] = useState(storedToken);
  const watch = useMemo(() => watchFor(token), [token]);
  const client = useMemo(() => clientFor(token, watch), [token, watch]);
  useEffect(() => watch.start(), [watch]);
  const rejection = useWatchedBy(watch, (watched) => watched.rejection);
  const firstFailure = useWatchedBy(watch, (watched) => watched.firstFailure);
  const [hasSignedOut, setHasSignedOut] = useState(false);
  const enter = (next: string | undefined) => {
    forgetUserInput();
    closeAllMessages();
    storeToken(next);
    setToken(next);
  };
  const leave = () => {
    enter(undefined);
    setHasSignedOut(true);
    // The URL can contain names and filter values.
    redirect({ view: toPlace(location.hash).view, database: undefined, rest: [] });
  };
  if (rejection !== undefined) {
    return <EnterForm key={token} problem={token === undefined ? "" : rejection.message} onEnter={enter} />;
  }
  if (firstFailure !== undefined && (token !== undefined || hasSignedOut)) {
    return <EnterForm key={token} problem={describeFailure(firstFailure)} onEnter={enter} />;
  }
  return (
    <WatchContext.Provider value={watch}>
      <ClusterConsole key={token} client={client} onLeave={leave} />
      <MessageList />
    </WatchContext.Provider>
  );
}

function describeFailure({ code, message }: WalraftError): string {
  return code === "network_error" || code === "timeout"
    ? `The node at ${location.host} does not respond. Wait for it, or open the console on another node.`
    : message;
}

/** Loads the token's permissions whenever the connection is established. */
function useMe(client: ViewProps["client"], isConnected: boolean): Me | undefined {
  const [me, setMe] = useState<Me>();
  useEffect(() => {
    if (!isConnected) return;
    client.me().then(setMe, (error) => showError("Cannot load this token's permissions", error));
  }, [client, isConnected]);
  return me;
}

function useConnected(): boolean {
  return useWatched((watched) => watched.connection === "connected");
}

function useTitle(database: string | undefined, view: string | undefined): void {
  useEffect(() => {
    document.title = [database, view, "walraft"].filter((part) => part).join(" · ");
  }, [database, view]);
}

interface ConsoleProps {
  readonly client: Client;
  readonly onLeave: () => void;
}

/** In a fleet, the console covers one cluster, because its page may not connect to the others. */
function ClusterConsole({ client, onLeave }: ConsoleProps) {
  const loaded = useFleet(client, useConnected());
  const isInFleet = loaded?.fleet !== undefined;
  const own = useMemo(() => isInFleet ? client.pinned() : client, [client, isInFleet]);
  if (loaded === undefined) return <Connecting />;
  return (
    <FleetContext.Provider value={loaded.fleet}>
      <Console client={own} onLeave={onLeave} />
    </FleetContext.Provider>
  );
}

function Console({ client, onLeave }: ConsoleProps) {
  const isConnected = useConnected();
  const me = useMe(client, isConnected);
  const place = usePlace();
  const { databases, defaultDatabase, reload } = useDatabases(client, isConnected, place.view);
  const [chosenPointInTime, setPointInTime] = useState<ViewProps["asOf"]>();
  const [isCreating, setIsCreating] = useState(false);
  useTitle(place.database, me && titlesFor(me.role)[place.view]);
  if (me === undefined || databases === undefined) return <Connecting />;
  const views = viewsFor(me.role);
  const view = views.includes(place.view) ? place.view : "cluster";
  const database = place.database ?? defaultDatabase;
  // The Timeline view selects its own point in time, and statistics have no history.
  const hasPointInTime = view !== "timeline" && view !== "statements";
  const asOf = hasPointInTime ? chosenPointInTime : undefined;
  const choose = (name: string | undefined) =>
    go({ view, database: name, rest: view === "statements" ? [ONE_DATABASE] : [] });
  const created = (name: string) => {
    reload();
    choose(name);
  };
  const View = COMPONENTS[view];
  return (
    <div class={asOf === undefined ? "console" : "console past"}>
      <TopBar
        views={views}
        titles={titlesFor(me.role)}
        place={{ ...place, view }}
        database={database}
        onLeave={me.needsToken ? onLeave : undefined}
      >
        {me.role === "monitor" ? null : (
          <>
            <DatabasePicker
              databases={databases}
              chosen={database}
              onOpen={reload}
              onChoose={choose}
              onCreate={mayCreate(me) ? () => setIsCreating(true) : undefined}
            />
            {database === undefined || !hasPointInTime ? null : (
              <PointInTimeField
                client={client}
                database={database}
                asOf={asOf}
                onChange={setPointInTime}
              />
            )}
          </>
        )}
      </TopBar>
      <FleetNotes client={client} place={{ ...place, view, database }} />
      <ConnectionNote />
      {asOf === undefined ? null : <PastNote asOf={asOf} onBack={() => setPointInTime(undefined)} />}
      <ViewFrame client={client} database={database} hasNote={view !== "cluster" && view !== "statements"}>
        {/* If no database exists yet, views write to "main". Using "main" as the key preserves the view's state when that database is created. */}
        <View
          key={database ?? "main"}
          {...{ client, database, asOf, me }}
          onDatabasesChanged={reload}
          onPointInTimeChanged={setPointInTime}
        />
      </ViewFrame>
      {isCreating
        ? <CreateDialog client={client} onCreated={created} onClose={() => setIsCreating(false)} />
        : null}
    </div>
  );
}

interface ViewFrameProps extends Pick<ViewProps, "client" | "database"> {
  readonly hasNote: boolean;
  readonly children: ComponentChildren;
}

/** Holds the view, and provides the selected database's mount to it. */
function ViewFrame({ client, database, hasNote, children }: ViewFrameProps) {
  return (
    <MountContext.Provider value={useMountOf(client, database)}>
      {hasNote && database !== undefined ? <MountNote database={database} /> : null}
      <main>{children}</main>
    </MountContext.Provider>
  );
}

function FleetNotes({ client, place }: { readonly client: Client; readonly place: Place }) {
  const fleet = useContext(FleetContext);
  const location = useLocation(client, fleet && place.database);
  return fleet === undefined ? null : (
    <>
      <FleetBar fleet={fleet} place={place} />
      <LocationNote location={location} place={place} />
    </>
  );
}

function Connecting() {
  return (
    <>
      <ConnectionNote />
      <p class="connecting">Connecting…</p>
    </>
  );
}

function mayCreate({ role, grants }: Me): boolean {
  return role === "admin" ||
    grants.some(({ right, database }) => right === "schema" && database.includes("*"));
}

function PastNote({ asOf, onBack }: { readonly asOf: string | number; readonly onBack: () => void }) {
  return (
    <div class="note" role="status">
      Showing databases as of {describePointInTime(asOf, new Date())}. This view is read-only.{" "}
      <button type="button" class="link" onClick={onBack}>Back to now</button>
    </div>
  );
}

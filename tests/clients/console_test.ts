/** Browser tests for the web console. They are loaded together so that they share a browser and two clusters. */
import "./console/cluster_view.ts";
import "./console/code_view.ts";
import "./console/data_editing.ts";
import "./console/data_view.ts";
import "./console/files.ts";
import "./console/lost_responses.ts";
import "./console/mounts.ts";
import "./console/network.ts";
import "./console/outcomes.ts";
import "./console/signing_in.ts";
import "./console/sql_view.ts";
import "./console/statements_view.ts";
import "./console/timeline_view.ts";

/** The libraries that the test pages use as globals. */
import * as React from "react";
import { createRoot } from "react-dom/client";
import { connect } from "../../../net/client/mod.ts";

Object.assign(globalThis, { React, createRoot, connect });

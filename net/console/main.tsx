/// <reference lib="dom" />
import { render } from "preact";
import { App } from "./app.tsx";
import { followNewMembers } from "./frame/new_members.ts";
import "./style.css";

followNewMembers();
const place = document.getElementById("app");
if (place !== null) render(<App />, place);

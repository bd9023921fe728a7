"""Jobs under OpenTelemetry's SDK, which writes each span into the file that NOTES names. Run it to enqueue them."""
import json
import os

import tribe_sdk as tribe
from opentelemetry import baggage, context, trace
from opentelemetry.sdk.trace import SpanProcessor, TracerProvider
from opentelemetry.sdk.trace.sampling import ALWAYS_ON, ParentBased
from tribe_sdk import step


class BuggySampler(ParentBased):
    def should_sample(self, parent_context, trace_id, name, *rest, **more):
        if name == "step broken":
            raise RuntimeError("the tracer has a bug")
        return super().should_sample(parent_context, trace_id, name, *rest, **more)


class NoteWriter(SpanProcessor):
    def on_end(self, span):
        with open(os.environ["NOTES"], "a") as notes:
            notes.write(json.dumps(json.loads(span.to_json())) + "\n")


provider = TracerProvider(BuggySampler(ALWAYS_ON))
provider.add_span_processor(NoteWriter())
trace.set_tracer_provider(provider)


@tribe.job(queue="traced")
async def mail():
    assert baggage.get_baggage("shop") == "alps"


@tribe.job(queue="traced")
def apart():
    pass


def charge():
    assert tribe.current_job().attempt > 1


@tribe.job(queue="traced", backoff={"base": "10ms"})
def booking():
    step.run("charge 7", charge)
    step.run("broken", int)
    step.spawn("mails", [mail.prepare()])
    step.join("sent", "1h")


if __name__ == "__main__":
    context.attach(baggage.set_baggage("shop", "alps"))
    with trace.get_tracer("shop").start_as_current_span("request"):
        prepared = booking.prepare()
        apart.using(trace=False).enqueue()
    print(prepared.enqueue())

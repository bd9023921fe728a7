# Sidekiq: jobs on two queues, a scheduled job, a retry and a dead job. It reads REDIS_URL by itself.
require "json"
require "sidekiq"
require "sidekiq/api"

Redis.silence_deprecations = true

if ENV["SENTINELS"]
  sentinels = ENV["SENTINELS"].split.map { |text| text.split(":") }.map { |host, port| {host:, port: Integer(port)} }
  Sidekiq.redis = {url: "redis://#{ENV["SENTINEL_MASTER"]}", sentinels: sentinels, size: 15}
end

class Add
  include Sidekiq::Worker

  def perform(name, *numbers)
    Sidekiq.redis { |redis| redis.rpush("results", [name, numbers.sum].to_json) }
  end
end

class FailOnce
  include Sidekiq::Worker

  def perform
    attempts = Sidekiq.redis { |redis| redis.incr("sidekiq-attempts") }
    raise "the first attempt fails" if attempts == 1

    Add.perform_async("attempts", attempts)
  end
end

class Fail
  include Sidekiq::Worker
  sidekiq_options retry: 0

  def perform = raise("every attempt fails")
end

def wait_until
  deadline = Time.now + 30
  until (value = yield)
    abort "not within 30 s" if Time.now > deadline
    sleep 0.05
  end
  value
end

if ARGV.first == "enqueue"
  Integer(ARGV.last).times { |number| Add.perform_async("backlog", number) }
elsif $PROGRAM_NAME == __FILE__
  Add.perform_async("sum", 2, 3)
  Add.set(queue: "urgent").perform_async("urgent", 4, 5)
  Add.perform_in(0.2, "delayed", 3, 4)
  FailOnce.perform_async
  Fail.perform_async
  # The worker would wait for 15 s before a retry, and for 10 s before its first look at the scheduled jobs.
  wait_until { Sidekiq::RetrySet.new.first }.retry
  require "sidekiq/scheduled"
  wait_until do
    Sidekiq::Scheduled::Enq.new.enqueue_jobs
    Sidekiq::ScheduledSet.new.size.zero?
  end
  values = Array.new(4) { JSON.parse(Sidekiq.redis { |redis| redis.blpop("results", timeout: 30) }.last) }.to_h
  wait_until { Sidekiq::DeadSet.new.size.positive? && Sidekiq::ProcessSet.new.any? }
  stats = Sidekiq::Stats.new
  puts values.merge(dead: stats.dead_size, workers: stats.processes_size, enqueued: stats.enqueued).to_json
end

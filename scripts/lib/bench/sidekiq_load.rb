# sidekiq_load.rb JOBS: adds so many empty jobs, one by one, and works them off. It reads REDIS_URL by itself.
# sidekiq_load.rb JOBS SECONDS: runs so many at once for that long, and prints the seconds that each job took.
require "sidekiq"
require "sidekiq/cli"

Redis.silence_deprecations = true
COUNT = Integer(ARGV.shift)
SECONDS = ARGV.shift&.to_f
DONE = Queue.new
# As in paced.py.
JOB_PAUSE = 0.008..0.014
WARM_UP_COUNT = 2

class Empty
  include Sidekiq::Worker

  def perform(number) = DONE << number
end

class Timed
  include Sidekiq::Worker
  COMPLETIONS = Array.new(SECONDS ? COUNT : 0) { Queue.new }

  def perform(producer) = COMPLETIONS[producer] << producer
end

def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

def time_job(client, producer)
  sleep(rand(JOB_PAUSE)) if COUNT == 1
  began = now
  client.push("class" => Timed, "args" => [producer])
  Timed::COMPLETIONS[producer].pop
  now - began
end

def time_producer(producer)
  # The worker's threads keep most connections of its own pool blocked.
  client = Sidekiq::Client.new(ConnectionPool.new(size: 1) { Redis.new })
  WARM_UP_COUNT.times { time_job(client, producer) }
  finish = now + SECONDS
  times = [time_job(client, producer)]
  times << time_job(client, producer) while now < finish
  times
end

def time_jobs
  Thread.abort_on_exception = true
  puts Array.new(COUNT) { |producer| Thread.new { time_producer(producer) } }.flat_map(&:value).join(" ")
  $stdout.flush
  exit!(0)
end

Thread.new do
  COUNT.times { DONE.pop }
  exit!(0)
end

Sidekiq.configure_server do |config|
  config.on(:startup) { Thread.new { SECONDS ? time_jobs : COUNT.times { |number| Empty.perform_async(number) } } }
end
Sidekiq.logger.level = :error
cli = Sidekiq::CLI.instance
cli.parse(["--require", File.expand_path(__FILE__), *(["--concurrency", COUNT.to_s] if SECONDS)])
$LOADED_FEATURES << File.expand_path(__FILE__)
cli.run

class Steadfast < Formula
  desc "Durable-execution server for workflows, jobs and functions"
  version "@VERSION@"
  license "MIT"

@ARCHIVES@
  def install
    bin.install "steadfast"
    doc.install "docs"
  end

  test do
    assert_equal "steadfast #{version}", shell_output("#{bin}/steadfast --version").strip
  end
end
